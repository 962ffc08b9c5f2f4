import { z } from 'zod';
import { boundedInteger } from '../../common/errors/validation-message.ts';
import {
  type Constraint,
  constraintsMax,
  nameMaxBytes,
  replicasMax,
} from '../../machines/services/unit.ts';
import { composeObject, ignoredKey, supportedKey } from './keys.ts';
import { cpusSchema, memorySchema } from './quantities.ts';

/* Schemas for the keys under a service's `deploy` section. */

const constraintPattern = /^([\w.-]+)\s*(==|!=)\s*(.+)$/;
const constraintError = 'expected a comparison such as "node.labels.disk == fast"';
const isValidName = (text: string): boolean =>
  text !== '' && Buffer.byteLength(text) <= nameMaxBytes;
const constraintSchema = z
  .string({ error: constraintError })
  .max(2 * nameMaxBytes, { error: constraintError })
  .regex(constraintPattern, { error: constraintError })
  .transform((text): Constraint => {
    const [, label = '', operator, value = ''] = constraintPattern.exec(text) ?? [];
    return {
      label: label.replace(/^node\.labels\./, ''),
      value: value.trim(),
      isEqual: operator === '==',
    };
  })
  .refine(({ label, value }) => [label, value].every(isValidName), { error: constraintError });

export const replicasSchema = boundedInteger('an integer', 0, replicasMax);

const oneAtATimeNote = 'instances are always replaced one at a time';
const updateFailureNote = 'with `start-first`, the old instance stays when the new one fails';
const restartBackoffNote = 'the restart delay doubles from 1 s up to one minute';

export const deploySchema = composeObject({
  mode: supportedKey(
    z.literal('replicated', { error: 'expected "replicated"' }).optional(),
    'only `replicated`',
  ),
  replicas: supportedKey(replicasSchema.optional()),
  resources: supportedKey(
    composeObject({
      limits: supportedKey(
        composeObject({
          cpus: supportedKey(cpusSchema.optional()),
          memory: supportedKey(memorySchema.optional()),
          pids: ignoredKey('only CPU and memory limits are supported'),
        }).optional(),
      ),
      reservations: ignoredKey('the limits are also used as reservations'),
    }).optional(),
  ),
  placement: supportedKey(
    composeObject({
      constraints: supportedKey(
        z
          .array(constraintSchema, { error: 'expected a list of comparisons' })
          .max(constraintsMax)
          .default([]),
        'labels, `node.id`; `==` and `!=`',
      ),
      preferences: ignoredKey('instances are spread across nodes automatically'),
      max_replicas_per_node: ignoredKey('instances are spread across nodes automatically'),
    }).optional(),
  ),
  update_config: supportedKey(
    composeObject({
      order: supportedKey(
        z
          .enum(['start-first', 'stop-first'], {
            error: 'expected "start-first" or "stop-first"',
          })
          .optional(),
        'defaults to `stop-first` with volumes, writable bind mounts and one-off services',
      ),
      parallelism: ignoredKey(oneAtATimeNote),
      delay: ignoredKey(oneAtATimeNote),
      failure_action: ignoredKey(updateFailureNote),
      monitor: ignoredKey('the old instance stays until the new one is healthy'),
      max_failure_ratio: ignoredKey(updateFailureNote),
    }).optional(),
  ),
  restart_policy: supportedKey(
    composeObject({
      condition: supportedKey(
        z
          .enum(['any', 'on-failure', 'none'], {
            error: 'expected "any", "on-failure" or "none"',
          })
          .optional(),
      ),
      delay: ignoredKey(restartBackoffNote),
      max_attempts: ignoredKey('restarts are unlimited'),
      window: ignoredKey(restartBackoffNote),
    }).optional(),
  ),
  rollback_config: ignoredKey(oneAtATimeNote),
  labels: ignoredKey('deploy labels are not used'),
  endpoint_mode: ignoredKey('every server proxies published ports'),
});
