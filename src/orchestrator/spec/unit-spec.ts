import { z } from 'zod';

/*
 * What a deployment says of one unit: the content that its driver is given. It is complete: every
 * volume, network and file that a service uses is in it, and `after` names services of the unit
 * alone.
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
  /** A program and its arguments; it is well when that ends with 0. */
  command: words.min(1),
  intervalMs: milliseconds,
  timeoutMs: milliseconds,
  retries: z.number().int().min(1),
  /** What fails before that counts for nothing. */
  startMs: milliseconds,
});

const mountShape = z.strictObject({
  kind: z.enum(['volume', 'folder']),
  /** The volume's name, or a path of the server. */
  source: name,
  target: name,
  isReadOnly: z.boolean(),
});

export const serviceWorkShape = z.strictObject({
  name,
  /** Of a container alone. */
  image: name.optional(),
  entrypoint: words.optional(),
  /** The program and its arguments; no shell reads them. Of a container, it may be left out. */
  command: words.default([]),
  environment: z.record(z.string(), z.string()).default({}),
  /** On which it is to be reached. */
  ports: z.array(port).default([]),
  /** It is not started before these have come so far. */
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
  /** Folders in memory. */
  memoryFolders: words.default([]),
  mounts: z.array(mountShape).default([]),
  networks: words.default([]),
  /** Secrets and settings: files of the server, from the allowed ones. */
  files: z.array(z.strictObject({ source: name, target: name })).default([]),
  labels: z.record(z.string(), z.string()).default({}),
  /** What it may take at most; 0: as much as there is. */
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
