import { z } from 'zod';
import { boundedInteger } from '../../common/errors/validation-message.ts';
import { ignored, keys, supported } from './keys.ts';
import { duration } from './quantities.ts';

const error = 'expected ["CMD", "program", "argument"], a shell command, or ["NONE"]';
const kinds: ReadonlySet<string> = new Set(['CMD', 'CMD-SHELL', 'NONE']);

const test = z
  .preprocess(
    value => (typeof value === 'string' ? ['CMD-SHELL', value] : value),
    z.array(z.string({ error }), { error }),
  )
  .refine(([kind = '', ...args]) => kinds.has(kind) && (kind === 'NONE' || args[0] !== undefined), {
    error,
  });

/** Schema of a service's `healthcheck` section. */
export const healthcheck = keys({
  test: supported(test.optional(), 'process services have no shell: use `["CMD", …]`'),
  interval: supported(duration.default(30_000)),
  timeout: supported(duration.default(30_000)),
  retries: supported(boundedInteger('an integer', 1, 1000).default(3)),
  start_period: supported(duration.default(0)),
  start_interval: ignored('checks always run more often until the service is healthy'),
  disable: supported(z.boolean({ error: 'expected true or false' }).default(false)),
});
