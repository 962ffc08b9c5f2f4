import { z } from 'zod';
import {
  type Constraint,
  constraintsMax,
  nameMaxBytes,
  replicasMax,
} from '../../../machines/services/unit.ts';
import { deviceRequestsSchema, limitSchema } from './container-keys.ts';
import { cpusSchema, integerSchema, memorySchema } from './scalars.ts';
import { composeObject, ignoredKey, optInKey, supportedKey } from './support.ts';
import { rollbackConfigSchema, updateConfigSchema } from './update-keys.ts';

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

export const replicasSchema = integerSchema(0, replicasMax);

const restartBackoffNote = 'the restart delay doubles from 1 s up to one minute';

export const deploySchema = composeObject({
  mode: ignoredKey('only `replicas` sets the number of instances', 'replicated'),
  replicas: supportedKey(replicasSchema.optional()),
  resources: supportedKey(
    composeObject({
      limits: supportedKey(
        composeObject({
          cpus: supportedKey(cpusSchema.optional()),
          memory: supportedKey(memorySchema.optional()),
          pids: supportedKey(limitSchema.optional(), 'above 4096, needs `allow.ulimits`'),
        }).optional(),
      ),
      reservations: supportedKey(
        composeObject({
          cpus: ignoredKey('placement reserves the limits'),
          memory: supportedKey(
            memorySchema.optional(),
            'a soft limit; placement reserves the limits',
          ),
          devices: optInKey(deviceRequestsSchema.optional(), 'devices'),
          generic_resources: ignoredKey('use `placement.constraints`'),
        }).optional(),
      ),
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
      max_replicas_per_node: ignoredKey(
        'instances are spread across nodes automatically, unless they share a volume',
      ),
    }).optional(),
  ),
  update_config: supportedKey(updateConfigSchema.optional()),
  rollback_config: supportedKey(rollbackConfigSchema.optional()),
  restart_policy: supportedKey(
    composeObject({
      condition: supportedKey(
        z
          .enum(['any', 'on-failure', 'none', 'always', 'unless-stopped', 'no'], {
            error: 'expected "any", "on-failure" or "none"',
          })
          .optional(),
      ),
      delay: ignoredKey(restartBackoffNote),
      max_attempts: ignoredKey('restarts are unlimited'),
      window: ignoredKey(restartBackoffNote),
    }).optional(),
  ),
  labels: ignoredKey('deploy labels are not used'),
  endpoint_mode: ignoredKey('every server proxies published ports'),
});
