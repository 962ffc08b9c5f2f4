import { z } from 'zod';

/*
 * The unit spec that drivers receive. It is self-contained: it lists every volume, network and file
 * its services use, and `after` refers only to services in the same unit. Specs are stored as JSON
 * in the replicated state, so these keys must not be renamed.
 */

const name = z.string().min(1);
const port = z.number().int().min(1).max(65_535);
const milliseconds = z
  .number()
  .int()
  .min(0)
  .max(24 * 60 * 60 * 1000);
const words = z.array(z.string());

const healthShape = z.strictObject({
  /** The program and its arguments. Exit code 0 means healthy. */
  command: words.min(1),
  intervalMs: milliseconds,
  timeoutMs: milliseconds,
  retries: z.number().int().min(1),
  /** Start period during which failed checks are not counted. */
  startMs: milliseconds,
});

const mountShape = z.strictObject({
  kind: z.enum(['volume', 'folder']),
  /** A volume name, or a host path if `kind` is 'folder' (a bind mount). */
  source: name,
  target: name,
  isReadOnly: z.boolean(),
});

export const serviceWorkShape = z.strictObject({
  name,
  /** Used only by container drivers. */
  image: name.optional(),
  entrypoint: words.optional(),
  /** The program and its arguments, run without a shell. Empty uses a container's default. */
  command: words.default([]),
  environment: z.record(z.string(), z.string()).default({}),
  /** The ports that the service exposes. */
  ports: z.array(port).default([]),
  /** Dependencies, each with the condition (`is`) it must reach before this service starts. */
  after: z
    .array(z.strictObject({ service: name, is: z.enum(['started', 'healthy', 'completed']) }))
    .default([]),
  health: healthShape.optional(),
  stopGraceMs: milliseconds.default(10_000),
  stopSignal: name.default('SIGTERM'),
  user: name.optional(),
  workingFolder: name.optional(),
  isReadOnly: z.boolean().default(false),
  hasInit: z.boolean().default(false),
  /** Mount points of tmpfs file systems. */
  memoryFolders: words.default([]),
  mounts: z.array(mountShape).default([]),
  networks: words.default([]),
  /** Secrets and configs: allowed host files, mounted read-only. */
  files: z.array(z.strictObject({ source: name, target: name })).default([]),
  labels: z.record(z.string(), z.string()).default({}),
  /** CPU limit in thousandths of a CPU. For this and `memoryMib`, 0 means unlimited. */
  cpuMille: z.number().int().min(0).default(0),
  memoryMib: z.number().int().min(0).default(0),
});
export type ServiceWork = z.output<typeof serviceWorkShape>;

export const unitWorkShape = z.strictObject({
  services: z.array(serviceWorkShape).min(1),
  volumes: words.default([]),
  networks: words.default([]),
});
export type UnitWork = z.output<typeof unitWorkShape>;
