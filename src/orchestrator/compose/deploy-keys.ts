import { z } from 'zod';
import { whole } from '../../common/errors/validation-message.ts';
import {
  type Constraint,
  constraintsMax,
  nameMaxBytes,
  replicasMax,
} from '../../machines/services/unit.ts';
import { ignored, keys, supported } from './keys.ts';
import { cpus, memory } from './quantities.ts';

/* What stands below `deploy`. */

const constraintPattern = /^([\w.-]+)\s*(==|!=)\s*(.+)$/;
const constraintError = 'expected a comparison such as "node.labels.disk == fast"';
const isName = (text: string): boolean => text !== '' && Buffer.byteLength(text) <= nameMaxBytes;
const constraint = z
  .string({ error: constraintError })
  .max(2 * nameMaxBytes, { error: constraintError })
  .regex(constraintPattern, { error: constraintError })
  .transform((text): Constraint => {
    const [, label = '', sign, value = ''] = constraintPattern.exec(text) ?? [];
    return {
      label: label.replace(/^node\.labels\./, ''),
      value: value.trim(),
      isEqual: sign === '==',
    };
  })
  .refine(({ label, value }) => [label, value].every(isName), { error: constraintError });

export const replicas = whole('a whole number', 0, replicasMax);

const steps = 'one instance is replaced after the other';
const onFailure = 'with `start-first`, the old instance stays when the new one fails';
const backoff = 'it waits 1 s, 2 s, up to a minute';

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
          pids: ignored('only processors and memory are limited'),
        }).optional(),
      ),
      reservations: ignored('what a service may take is kept free for it'),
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
      preferences: ignored('instances spread by themselves'),
      max_replicas_per_node: ignored('instances spread by themselves'),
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
        '`stop-first` for volumes, writable folders and what runs once, unless it says otherwise',
      ),
      parallelism: ignored(steps),
      delay: ignored(steps),
      failure_action: ignored(onFailure),
      monitor: ignored('the old instance stays until the new one is well'),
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
      max_attempts: ignored('it is tried again and again'),
      window: ignored(backoff),
    }).optional(),
  ),
  rollback_config: ignored(steps),
  labels: ignored('they are of no use to a service'),
  endpoint_mode: ignored('every server passes published ports on'),
});
