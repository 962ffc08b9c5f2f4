import { z } from 'zod';
import { hostSchema, portSchema } from './address-schemas.ts';
import { formatObjectError } from './object-error.ts';

/* Schema of the `workloads` section of cluster-configuration.json. */

const nonEmptyString = z
  .string({ error: 'expected a string' })
  .min(1, { error: 'expected a non-empty string' });
const labelsMaxBytes = 1500;
const labelSchema = nonEmptyString.refine(text => Buffer.byteLength(text) <= 100, {
  error: 'expected at most 100 bytes',
});

const driverNames = ['process', 'docker', 'kubernetes', 'mock'] as const;
const driverError = `expected ${driverNames.map(name => `"${name}"`).join(', ')}`;

const stringListSchema = (label: string) =>
  z.array(nonEmptyString, { error: `expected a list of ${label}` }).default([]);
const optionalListSchema = (label: string) => stringListSchema(label).unwrap().optional();
const hostNamespaces = ['pid', 'ipc', 'uts', 'user', 'cgroup'] as const;
const namespaceError = `expected ${hostNamespaces.map(name => `"${name}"`).join(', ')}`;
const optInSchema = z.boolean({ error: 'expected true or false' });
const allowListSchema = z.strictObject(
  {
    /** Programs that services may run, by path or by name on the PATH. Defaults to none. */
    commands: stringListSchema('programs'),
    /** Allowed container images. A name without a tag allows all its tags. Defaults to none. */
    images: stringListSchema('images'),
    /** Exact paths that containers may mount; paths below them are rejected. Defaults to none. */
    mounts: stringListSchema('paths'),
    /** Addresses besides 127.0.0.1 on which ports may be published. Defaults to none. */
    addresses: z.array(hostSchema, { error: 'expected a list of addresses' }).default([]),
    /** Whether the container engine may pull missing images. Defaults to false. */
    pull: optInSchema.default(false),
    /** Exact paths that containers may mount read-only. Defaults to none. */
    readOnlyMounts: optionalListSchema('paths'),
    /**
     * Whether containers keep the engine's default capabilities, which images that start as root
     * need. Defaults to false, or to true with `--workloads`.
     */
    defaultCapabilities: optInSchema.optional(),
    /** Capabilities that `cap_add` may name, such as `NET_ADMIN`. Defaults to none. */
    capabilities: optionalListSchema('capabilities'),
    /** Whether containers may be `privileged`, which gives control of the host. Defaults to false. */
    privileged: optInSchema.optional(),
    /**
     * Whether an allowed mount may expose a socket such as the engine's, which gives control of the
     * host. Defaults to false.
     */
    engineSocket: optInSchema.optional(),
    /** Whether ports below 1024 may be published. Defaults to false. */
    lowPorts: optInSchema.optional(),
    /** Whether containers may use `network_mode: host`. Defaults to false. */
    hostNetwork: optInSchema.optional(),
    /** Host namespaces that containers may join: `pid`, `ipc`, `uts`, `user`, `cgroup`. Defaults to none. */
    hostNamespaces: z
      .array(z.enum(hostNamespaces, { error: namespaceError }), {
        error: `${namespaceError}, in a list`,
      })
      .optional(),
    /** Device paths, device cgroup rules and device drivers (or `gpu`) for containers. Defaults to none. */
    devices: optionalListSchema('devices'),
    /** Existing engine networks that containers may join. Defaults to none. */
    externalNetworks: optionalListSchema('networks'),
    /** Existing engine volumes that containers may mount. Defaults to none. */
    externalVolumes: optionalListSchema('volumes'),
    /**
     * Volume drivers that may be used with any options. The options of `local` can mount any host
     * path. Defaults to none.
     */
    volumeDrivers: optionalListSchema('volume drivers'),
    /** Allowed `security_opt` values, such as `seccomp=unconfined`. Defaults to none. */
    securityOptions: optionalListSchema('security options'),
    /** Names of kernel parameters that `sysctls` may set, besides a few safe ones. Defaults to none. */
    sysctls: optionalListSchema('kernel parameters'),
    /** Which of `memlock`, `nice`, `rtprio` and `pids` (above 4096) may be set. Defaults to none. */
    ulimits: optionalListSchema('limits'),
    /** OCI runtimes that `runtime` may name. Defaults to none. */
    runtimes: optionalListSchema('runtimes'),
  },
  { error: formatObjectError },
);

/** Service settings. Deployments run code on the servers, so anything not listed is denied. */
export const workloadsSchema = z.strictObject(
  {
    /**
     * Drivers to enable. Defaults to `docker` if images are allowed, plus `process` unless only
     * images are allowed.
     */
    drivers: z
      .array(z.enum(driverNames, { error: driverError }), { error: `${driverError}, in a list` })
      .min(1, { error: driverError })
      .optional(),
    allow: allowListSchema.default(() => allowListSchema.parse({})),
    /** Node labels for placement constraints, such as `{"disk": "fast"}`. Defaults to none. */
    labels: z
      .record(labelSchema, labelSchema, { error: 'expected an object with string values' })
      .refine(labels => Object.keys(labels).length <= 50, { error: 'expected at most 50 labels' })
      // Labels are gossiped in every peer message, so they must stay small.
      .refine(labels => JSON.stringify(labels).length <= labelsMaxBytes, {
        error: `expected at most ${labelsMaxBytes} bytes in total`,
      })
      .default({}),
    /**
     * `keep` lets all services run without a majority, as `x-fence: keep` does, at the risk of
     * duplicates. By default, some stop.
     */
    fence: z.literal('keep', { error: 'expected "keep"' }).optional(),
    /**
     * TCP port on which the agent serves other servers and log readers. Further servers on the same
     * machine use the next free ports. Defaults to any free port.
     */
    agentPort: portSchema.optional(),
    /**
     * TCP port that accepts compose files. Further servers on the same machine use the next free
     * ports. Defaults to 9093.
     */
    gatewayPort: portSchema.default(9093),
    /** Listen address for `gatewayPort`. Defaults to 127.0.0.1. */
    gatewayHost: hostSchema.default('127.0.0.1'),
    /**
     * Secret that must precede each compose file sent over TCP, as the line `token <secret>`.
     * Required in mode `off` unless `gatewayHost` is a loopback address. Mode `require` accepts
     * only users' tokens.
     */
    gatewayToken: nonEmptyString.min(16, { error: 'expected at least 16 characters' }).optional(),
    /**
     * Source of node loads for placement: `gossip` (the default) uses the gossiped values, and
     * `ballot` polls a majority before each deployment.
     */
    placement: z
      .enum(['gossip', 'ballot'], { error: 'expected "gossip" or "ballot"' })
      .default('gossip'),
  },
  { error: formatObjectError },
);
/** Default service settings, which allow no commands or images. */
export const defaultWorkloads = workloadsSchema.parse({});
