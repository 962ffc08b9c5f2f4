import { z } from 'zod';
import { failureActions, updateOrders } from '../../machines/services/updates/policy.ts';
import { containerSettingsShape } from './container-settings.ts';

/*
 * The specification of a unit: a group of services that a driver runs together on one machine. It
 * lists every volume, network and file that the services use, and dependencies never refer to other
 * units. It is stored as JSON in the replicated state, so its keys must not be renamed.
 */

const nameSchema = z.string().min(1);
const portSchema = z.number().int().min(1).max(65_535);
const millisecondsSchema = z
  .number()
  .int()
  .min(0)
  .max(24 * 60 * 60 * 1000);
const stringListSchema = z.array(z.string());
const aliasSchema = z.string().regex(/^[!-~]{1,253}$/, {
  error: 'expected a host name of at most 253 ASCII characters, without spaces',
});

const healthSchema = z.strictObject({
  /** The program and its arguments. Exit code 0 means healthy. */
  command: stringListSchema.min(1),
  intervalMs: millisecondsSchema,
  timeoutMs: millisecondsSchema,
  retries: z.number().int().min(1),
  /** Start period during which failed checks are not counted. */
  startMs: millisecondsSchema,
});

const mountSchema = z.strictObject({
  /** `folder` is a bind mount. `external` is an existing volume that the cluster does not manage. */
  kind: z.enum(['volume', 'folder', 'external']),
  /** A volume name, or a host path if `kind` is 'folder'. */
  source: nameSchema,
  target: nameSchema,
  isReadOnly: z.boolean(),
  /** Do not fill an empty volume with the image's files. */
  isNoCopy: z.boolean().optional(),
  propagation: z.enum(['private', 'rprivate', 'slave', 'rslave', 'shared', 'rshared']).optional(),
});

export const serviceSpecSchema = z.strictObject({
  name: nameSchema,
  /** Used only by container drivers. */
  image: nameSchema.optional(),
  entrypoint: stringListSchema.optional(),
  /** The program and its arguments, run without a shell. Empty uses a container's default. */
  command: stringListSchema.default([]),
  environment: z.record(z.string(), z.string()).default({}),
  /** The ports that the service exposes. */
  ports: z.array(portSchema).default([]),
  /** The UDP ports that the service publishes. */
  udpPorts: z.array(portSchema).optional(),
  /** Dependencies, each with the condition (`is`) it must reach before this service starts. */
  after: z
    .array(z.strictObject({ service: nameSchema, is: z.enum(['started', 'healthy', 'completed']) }))
    .default([]),
  health: healthSchema.optional(),
  stopGraceMs: millisecondsSchema.default(10_000),
  stopSignal: nameSchema.default('SIGTERM'),
  user: nameSchema.optional(),
  workingFolder: nameSchema.optional(),
  isReadOnly: z.boolean().default(false),
  hasInit: z.boolean().default(false),
  /** Mount points of tmpfs file systems. */
  memoryFolders: stringListSchema.default([]),
  mounts: z.array(mountSchema).default([]),
  networks: stringListSchema.default([]),
  /** Further DNS names of the service, by network. */
  aliases: z.record(z.string(), z.array(aliasSchema)).optional(),
  /** Secrets and configs: allowed host files, mounted read-only. */
  files: z.array(z.strictObject({ source: nameSchema, target: nameSchema })).default([]),
  labels: z.record(z.string(), z.string()).default({}),
  /** CPU limit in thousandths of a CPU. For this and `memoryMib`, 0 means unlimited. */
  cpuMille: z.number().int().min(0).default(0),
  memoryMib: z.number().int().min(0).default(0),
  ...containerSettingsShape,
});
export type ServiceSpec = z.output<typeof serviceSpecSchema>;

const updatePolicySchema = z.strictObject({
  parallelism: z.number().int().min(0).optional(),
  delayMs: millisecondsSchema.optional(),
  monitorMs: millisecondsSchema.optional(),
  failuresMaxMille: z.number().int().min(0).max(1000).optional(),
  failureAction: z.enum(failureActions).optional(),
  order: z.enum(updateOrders).optional(),
});

export const unitSpecSchema = z.strictObject({
  services: z.array(serviceSpecSchema).min(1),
  volumes: stringListSchema.default([]),
  /**
   * The `volumes` of which all replicas use one copy. If this is set, even to an empty list, the
   * replicas also share their bind mounts. Otherwise each replica has its own volumes.
   */
  sharedVolumes: stringListSchema.optional(),
  /** Services of other units that must reach a condition before this unit first starts. */
  dependsOn: z
    .array(
      z.strictObject({
        service: nameSchema,
        condition: z.enum(['started', 'healthy', 'completed']),
      }),
    )
    .optional(),
  /** The volume driver and its options, by entry of `volumes`. Defaults to plain local volumes. */
  volumeOptions: z
    .record(
      nameSchema,
      z.strictObject({ driver: nameSchema, options: z.record(z.string(), z.string()) }),
    )
    .optional(),
  /** These two are read by the state machine. Changing them replaces no instance. */
  updateConfig: updatePolicySchema.optional(),
  rollbackConfig: updatePolicySchema.optional(),
  /** Set by the state machine, to make an update of the images a new release. */
  imageSet: z.number().int().optional(),
  /** The restart policy is not `always`. The Kubernetes driver then uses a Job. */
  runsOnce: z.boolean().optional(),
  networks: stringListSchema.default([]),
  /** Whether the networks span the whole deployment. Otherwise each instance has its own. */
  sharesNetworks: z.boolean().optional(),
  /** The networks without a route to the outside. */
  internalNetworks: stringListSchema.optional(),
  /** The engine's name for each network that exists independently of the deployment. */
  externalNetworks: z.record(z.string(), nameSchema.max(253)).optional(),
});
export type UnitSpec = z.output<typeof unitSpecSchema>;
