import { z } from 'zod';
import { boundedInteger } from '../../common/errors/validation-message.ts';
import {
  type Constraint,
  constraintsMax,
  nameMaxBytes,
  replicasMax,
} from '../../machines/services/unit.ts';
import { ignored, keys, supported } from './keys.ts';
import { cpus, memory } from './quantities.ts';

/* Schemas for the keys under a service's `deploy` section. */

const constraintPattern = /^([\w.-]+)\s*(==|!=)\s*(.+)$/;
const constraintError = 'expected a comparison such as "node.labels.disk == fast"';
const isName = (text: string): boolean => text !== '' && Buffer.byteLength(text) <= nameMaxBytes;
const constraint = z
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
  .refine(({ label, value }) => [label, value].every(isName), { error: constraintError });

export const replicas = boundedInteger('an integer', 0, replicasMax);

const oneAtATime = 'instances are always replaced one at a time';
const onFailure = 'with `start-first`, the old instance stays when the new one fails';
const backoff = 'the restart delay doubles from 1 s up to one minute';

export const deployKeys = keys({
  mode: supported(
    z.literal('replicated', { error: 'expected "replicated"' }).optional(),
    'only `replicated`',
  ),
  replicas: supported(replicas.optional()),
  resources: supported(
    keys({
      limits: supported(
        keys({
          cpus: supported(cpus.optional()),
          memory: supported(memory.optional()),
          pids: ignored('only CPU and memory limits are supported'),
        }).optional(),
      ),
      reservations: ignored('the limits are also used as reservations'),
    }).optional(),
  ),
  placement: supported(
    keys({
      constraints: supported(
        z
          .array(constraint, { error: 'expected a list of comparisons' })
          .max(constraintsMax)
          .default([]),
        'labels, `node.id`; `==` and `!=`',
      ),
      preferences: ignored('instances are spread across nodes automatically'),
      max_replicas_per_node: ignored('instances are spread across nodes automatically'),
    }).optional(),
  ),
  update_config: supported(
    keys({
      order: supported(
        z
          .enum(['start-first', 'stop-first'], {
            error: 'expected "start-first" or "stop-first"',
          })
          .optional(),
        'defaults to `stop-first` with volumes, writable bind mounts and one-off services',
      ),
      parallelism: ignored(oneAtATime),
      delay: ignored(oneAtATime),
      failure_action: ignored(onFailure),
      monitor: ignored('the old instance stays until the new one is healthy'),
      max_failure_ratio: ignored(onFailure),
    }).optional(),
  ),
  restart_policy: supported(
    keys({
      condition: supported(
        z
          .enum(['any', 'on-failure', 'none'], {
            error: 'expected "any", "on-failure" or "none"',
          })
          .optional(),
      ),
      delay: ignored(backoff),
      max_attempts: ignored('restarts are unlimited'),
      window: ignored(backoff),
    }).optional(),
  ),
  rollback_config: ignored(oneAtATime),
  labels: ignored('deploy labels are not used'),
  endpoint_mode: ignored('every server proxies published ports'),
});
