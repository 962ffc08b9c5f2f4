import { z } from 'zod';

/*
 * The specification of a unit: a group of services that a driver runs together on one machine. It
 * lists every volume, network and file that the services use, and dependencies never refer to other
 * units. It is stored as JSON in the replicated state, so its keys must not be renamed.
 */

const name = z.string().min(1);
const port = z.number().int().min(1).max(65_535);
const milliseconds = z
  .number()
  .int()
  .min(0)
  .max(24 * 60 * 60 * 1000);
const strings = z.array(z.string());

const healthSchema = z.strictObject({
  /** The program and its arguments. Exit code 0 means healthy. */
  command: strings.min(1),
  intervalMs: milliseconds,
  timeoutMs: milliseconds,
  retries: z.number().int().min(1),
  /** Start period during which failed checks are not counted. */
  startMs: milliseconds,
});

const mountSchema = z.strictObject({
  kind: z.enum(['volume', 'folder']),
  /** A volume name, or a host path if `kind` is 'folder' (a bind mount). */
  source: name,
  target: name,
  isReadOnly: z.boolean(),
});

export const serviceSpecSchema = z.strictObject({
  name,
  /** Used only by container drivers. */
  image: name.optional(),
  entrypoint: strings.optional(),
  /** The program and its arguments, run without a shell. Empty uses a container's default. */
  command: strings.default([]),
  environment: z.record(z.string(), z.string()).default({}),
  /** The ports that the service exposes. */
  ports: z.array(port).default([]),
  /** Dependencies, each with the condition (`is`) it must reach before this service starts. */
  after: z
    .array(z.strictObject({ service: name, is: z.enum(['started', 'healthy', 'completed']) }))
    .default([]),
  health: healthSchema.optional(),
  stopGraceMs: milliseconds.default(10_000),
  stopSignal: name.default('SIGTERM'),
  user: name.optional(),
  workingFolder: name.optional(),
  isReadOnly: z.boolean().default(false),
  hasInit: z.boolean().default(false),
  /** Mount points of tmpfs file systems. */
  memoryFolders: strings.default([]),
  mounts: z.array(mountSchema).default([]),
  networks: strings.default([]),
  /** Secrets and configs: allowed host files, mounted read-only. */
  files: z.array(z.strictObject({ source: name, target: name })).default([]),
  labels: z.record(z.string(), z.string()).default({}),
  /** CPU limit in thousandths of a CPU. For this and `memoryMib`, 0 means unlimited. */
  cpuMille: z.number().int().min(0).default(0),
  memoryMib: z.number().int().min(0).default(0),
});
export type ServiceSpec = z.output<typeof serviceSpecSchema>;

export const unitSpecSchema = z.strictObject({
  services: z.array(serviceSpecSchema).min(1),
  volumes: strings.default([]),
  networks: strings.default([]),
});
export type UnitSpec = z.output<typeof unitSpecSchema>;
