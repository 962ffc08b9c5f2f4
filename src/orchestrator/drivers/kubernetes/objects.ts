import { z } from 'zod';
import type { RunId } from '../../spec/driver.ts';
import { labelPrefix } from './names.ts';

/* The fields of Kubernetes objects that the driver reads. */

const stringMapSchema = z.record(z.string(), z.string()).default({});
const explanationShape = { reason: z.string().optional(), message: z.string().optional() };
const stateSchema = z
  .object({
    waiting: z.object(explanationShape).optional(),
    running: z.object({}).optional(),
    terminated: z.object({ ...explanationShape, exitCode: z.number() }).optional(),
  })
  .default({});
const statusesSchema = z
  .array(z.object({ name: z.string(), state: stateSchema, lastState: stateSchema }))
  .default([]);
const containersSchema = z
  .array(
    z.object({
      name: z.string(),
      restartPolicy: z.string().optional(),
      ports: z
        .array(z.object({ containerPort: z.number(), protocol: z.string().default('TCP') }))
        .default([]),
    }),
  )
  .default([]);

/** A Deployment, Job, Pod, Service or PersistentVolumeClaim. */
export const objectSchema = z.object({
  kind: z.string(),
  metadata: z.object({
    name: z.string(),
    labels: stringMapSchema,
    annotations: stringMapSchema,
    deletionTimestamp: z.string().optional(),
  }),
  spec: z
    .object({
      template: z
        .object({
          spec: z.object({ containers: containersSchema, initContainers: containersSchema }),
        })
        .optional(),
    })
    .default({}),
  status: z
    .object({
      ...explanationShape,
      phase: z.string().optional(),
      podIP: z.string().optional(),
      conditions: z
        .array(z.object({ ...explanationShape, type: z.string(), status: z.string() }))
        .default([]),
      containerStatuses: statusesSchema,
      initContainerStatuses: statusesSchema,
    })
    .prefault({}),
});
export type KubernetesObject = z.output<typeof objectSchema>;

export const getAnnotation = ({ metadata }: KubernetesObject, key: string): string | undefined =>
  metadata.annotations[`${labelPrefix}${key}`];

/** Objects created by 0.3.0 have only the label. */
export const getRunId = (workload: KubernetesObject): RunId => ({
  instance:
    getAnnotation(workload, 'instance') ?? workload.metadata.labels[`${labelPrefix}instance`] ?? '',
  epoch: Number(workload.metadata.labels[`${labelPrefix}epoch`]),
});

/** Lists a workload's containers, each with the name of its service. */
export function listContainers(workload: KubernetesObject) {
  const { containers = [], initContainers = [] } = workload.spec.template?.spec ?? {};
  const serviceNames = getAnnotation(workload, 'services')?.split(',');
  return [...initContainers, ...containers].map((container, index) => ({
    ...container,
    service: serviceNames?.[index] ?? container.name,
    /** Whether the container runs to completion before the others start. */
    isInit: index < initContainers.length && container.restartPolicy !== 'Always',
  }));
}
