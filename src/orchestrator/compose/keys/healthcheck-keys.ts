import { z } from 'zod';
import { booleanSchema, durationSchema, integerSchema, textSchema } from './scalars.ts';
import { composeObject, ignoredKey, supportedKey } from './support.ts';

const testError = 'expected ["CMD", "program", "argument"], a shell command, or ["NONE"]';

const testSchema = z
  .preprocess(
    value => (typeof value === 'string' ? ['CMD-SHELL', value] : value),
    z.array(textSchema, { error: testError }),
  )
  .refine(
    ([kind = 'NONE', program]) =>
      kind === 'NONE' || (['CMD', 'CMD-SHELL'].includes(kind) && program !== undefined),
    { error: testError },
  );

/** Schema of a service's `healthcheck` section. */
export const healthcheckSchema = composeObject({
  test: supportedKey(
    testSchema.optional(),
    'defaults to the `HEALTHCHECK` of the image; a process has no shell, so use `["CMD", …]`',
  ),
  interval: supportedKey(durationSchema.optional()),
  timeout: supportedKey(durationSchema.optional()),
  retries: supportedKey(integerSchema(0, 1_000_000).optional()),
  start_period: supportedKey(durationSchema.optional()),
  start_interval: ignoredKey('checks always run more often until the service is healthy'),
  disable: supportedKey(booleanSchema.default(false)),
});
