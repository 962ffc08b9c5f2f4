import { z } from 'zod';
import { boundedInteger } from '../../common/errors/validation-message.ts';
import { composeObject, ignoredKey, supportedKey } from './keys.ts';
import { durationSchema } from './quantities.ts';

const testError = 'expected ["CMD", "program", "argument"], a shell command, or ["NONE"]';
const testKinds: ReadonlySet<string> = new Set(['CMD', 'CMD-SHELL', 'NONE']);

const testSchema = z
  .preprocess(
    value => (typeof value === 'string' ? ['CMD-SHELL', value] : value),
    z.array(z.string({ error: testError }), { error: testError }),
  )
  .refine(
    ([kind = '', ...args]) => testKinds.has(kind) && (kind === 'NONE' || args[0] !== undefined),
    {
      error: testError,
    },
  );

/** Schema of a service's `healthcheck` section. */
export const healthcheckSchema = composeObject({
  test: supportedKey(testSchema.optional(), 'process services have no shell: use `["CMD", …]`'),
  interval: supportedKey(durationSchema.default(30_000)),
  timeout: supportedKey(durationSchema.default(30_000)),
  retries: supportedKey(boundedInteger('an integer', 1, 1000).default(3)),
  start_period: supportedKey(durationSchema.default(0)),
  start_interval: ignoredKey('checks always run more often until the service is healthy'),
  disable: supportedKey(z.boolean({ error: 'expected true or false' }).default(false)),
});
