import { z } from 'zod';
import { whole } from '../../common/errors/validation-message.ts';
import { ignored, keys, supported } from './keys.ts';
import { duration } from './quantities.ts';

const error = 'expected ["CMD", "program", "argument"], a line for a shell, or ["NONE"]';
const kinds: ReadonlySet<string> = new Set(['CMD', 'CMD-SHELL', 'NONE']);

const test = z
  .preprocess(
    value => (typeof value === 'string' ? ['CMD-SHELL', value] : value),
    z.array(z.string({ error }), { error }),
  )
  .refine(
    ([kind = '', ...words]) => kinds.has(kind) && (kind === 'NONE' || words[0] !== undefined),
    {
      error,
    },
  );

/** How a service is seen to be well. */
export const healthcheck = keys({
  test: supported(test.optional(), 'a process has no shell: `["CMD", …]`'),
  interval: supported(duration.default(30_000)),
  timeout: supported(duration.default(30_000)),
  retries: supported(whole('a whole number', 1, 1000).default(3)),
  start_period: supported(duration.default(0)),
  start_interval: ignored('until it is well, it is looked at more often'),
  disable: supported(z.boolean({ error: 'expected true or false' }).default(false)),
});
