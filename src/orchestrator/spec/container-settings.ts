import { z } from 'zod';
import { absolutePathSchema } from './field-rules.ts';

/*
 * Container settings of a service. Each is optional, because stored units may lack it. Those that
 * weaken isolation are listed in `requirements.ts`.
 */

const textSchema = z.string().regex(/^[^\0]+$/, { error: 'expected a non-empty string' });
const textListSchema = z.array(textSchema);
const countSchema = z.number().int().min(0);
/** -1 means unlimited. */
const limitSchema = z.number().int().min(-1);
const permissionsSchema = countSchema.max(0o777);
const capabilitiesSchema = z.array(z.string().regex(/^\w+$/)).default([]);
/** `service:NAME` joins the namespace of another service of the unit. */
const namespaceSchema = <const Mode extends string>(...modes: readonly [Mode, ...Mode[]]) =>
  z.union([z.enum(modes), z.templateLiteral(['service:', z.string().min(1)])]).optional();

const relativePathSchema = textSchema.refine(
  path => path.split('/').every(part => !['', '.', '..'].includes(part)),
  { error: 'expected a relative path without "." or ".."' },
);

const inlineMountShape = {
  target: absolutePathSchema,
  /** The content must not be shown to users. */
  isSecret: z.boolean().optional(),
  /** Only in stored deployments: the container may change its copy, until the instance ends. */
  isWritable: z.boolean().optional(),
};

/** A file or directory whose content is part of the specification. `data` is Base64. */
const inlineFileSchema = z.union([
  z.strictObject({ ...inlineMountShape, data: z.base64(), mode: permissionsSchema.optional() }),
  z.strictObject({
    ...inlineMountShape,
    /**
     * Instead of mounting the files, copy them into the volume that is mounted at `target`. A file
     * is copied again only when its content in the specification changes, and the service has not
     * changed it.
     */
    isSeed: z.boolean().optional(),
    /** An entry without `data` is an empty directory. Parent directories are implied. */
    entries: z.array(
      z.strictObject({
        path: relativePathSchema,
        data: z.base64().optional(),
        mode: permissionsSchema.optional(),
        /** Replace the file in the volume, once for each ID. */
        overwriteId: z
          .string()
          .regex(/^[\w-]{1,64}$/)
          .optional(),
      }),
    ),
  }),
]);
export type InlineFile = z.output<typeof inlineFileSchema>;

export const isSeed = (file: InlineFile): file is Extract<InlineFile, { entries: unknown }> =>
  'entries' in file && file.isSeed === true;

export const containerSettingsShape = {
  /**
   * The service comes from a standard Compose file: it gets no `PORT` variables, a higher process
   * limit, and the engine's tmpfs size.
   */
  isStandard: z.boolean().optional(),
  /** Without `health`, use the image's `HEALTHCHECK`, with these overrides. */
  imageHealth: z
    .strictObject({
      intervalMs: countSchema.optional(),
      timeoutMs: countSchema.optional(),
      retries: countSchema.min(1).optional(),
      startMs: countSchema.optional(),
    })
    .optional(),
  /** Use the image's `STOPSIGNAL`, if it has one, instead of `stopSignal`. */
  usesImageStopSignal: z.boolean().optional(),
  /** Defaults to `missing`. */
  pullPolicy: z.enum(['always', 'missing', 'never']).optional(),
  /** Such as `linux/amd64`. */
  platform: textSchema.optional(),
  inlineFiles: z.array(inlineFileSchema).optional(),
  /** Linux capabilities, with or without the `CAP_` prefix, or `ALL`. */
  capabilities: z.strictObject({ add: capabilitiesSchema, drop: capabilitiesSchema }).optional(),
  isPrivileged: z.boolean().optional(),
  securityOptions: textListSchema.optional(),
  namespaces: z
    .strictObject({
      network: namespaceSchema('host', 'none'),
      pid: namespaceSchema('host'),
      ipc: namespaceSchema('host', 'none', 'private', 'shareable'),
      uts: z.literal('host').optional(),
      user: z.literal('host').optional(),
      cgroup: z.enum(['host', 'private']).optional(),
    })
    .optional(),
  devices: z
    .array(
      z.strictObject({
        source: absolutePathSchema,
        target: absolutePathSchema,
        permissions: z.string().regex(/^[rwm]{1,3}$/),
      }),
    )
    .optional(),
  deviceCgroupRules: textListSchema.optional(),
  /** Devices that a driver such as `nvidia` or `cdi` provides. A count of -1 means all. */
  deviceRequests: z
    .array(
      z.strictObject({
        driver: textSchema.optional(),
        count: limitSchema.optional(),
        ids: textListSchema.optional(),
        capabilities: textListSchema,
      }),
    )
    .optional(),
  /** The OCI runtime, such as `nvidia`. */
  runtime: textSchema.optional(),
  hostname: textSchema.optional(),
  domainName: textSchema.optional(),
  /** Entries for `/etc/hosts`. The address may be `host-gateway`. */
  extraHosts: z.array(z.strictObject({ host: textSchema, address: textSchema })).optional(),
  dnsServers: textListSchema.optional(),
  dnsSearch: textListSchema.optional(),
  dnsOptions: textListSchema.optional(),
  hasTty: z.boolean().optional(),
  isStdinOpen: z.boolean().optional(),
  /** Supplementary groups, by name or ID. */
  groups: textListSchema.optional(),
  shmBytes: countSchema.optional(),
  pidsMax: limitSchema.optional(),
  cpuShares: countSchema.optional(),
  /** The CPUs that the container may use, such as `0-3`. */
  cpuSet: textSchema.optional(),
  memoryReservationMib: countSchema.optional(),
  ulimits: z
    .record(z.string().regex(/^[a-z]+$/), z.strictObject({ soft: limitSchema, hard: limitSchema }))
    .optional(),
  sysctls: z.record(textSchema, z.string()).optional(),
  /** Mount options such as `size=1g,mode=1777`, by entry of `memoryFolders`. */
  tmpfsOptions: z.record(textSchema, textSchema).optional(),
};
