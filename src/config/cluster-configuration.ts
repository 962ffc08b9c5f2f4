import { z } from 'zod';
import { canonicalHost, formatAddress, isLoopback } from '../common/addresses.ts';
import { serverName, serverNameRule } from '../common/server-name.ts';
import { leaseMaxMs, mebibyte } from '../common/types.ts';
import { expandAddress, hostSchema } from './address-schemas.ts';

/** The shape of cluster-configuration.json. Everything but the nodes has a default. */

const port = z
  .number({ error: 'expected a port number' })
  .int({ error: 'expected a whole number' })
  .min(1, { error: 'expected a port from 1 to 65535' })
  .max(65_535, { error: 'expected a port from 1 to 65535' });

const positive = (unit: string) =>
  z
    .number({ error: `expected a number of ${unit}` })
    .int({ error: `expected a whole number of ${unit}` })
    .positive({ error: `expected more than 0 ${unit}` });

const nodeShape = z.strictObject(
  {
    host: hostSchema,
    port,
    /** Where the server stands: a rack, a building, a region. For people. */
    zone: z.string({ error: 'expected a text' }).optional(),
  },
  { error: shapeError },
);

/** In milliseconds: between two heartbeats, until a silent leader is replaced, of a lease. */
export type TimingValues = {
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly leaseMs: number;
};

export const timingProfiles = {
  /** One machine or one rack. */
  fast: { heartbeatMs: 50, electionMs: 400, leaseMs: 300 },
  default: { heartbeatMs: 200, electionMs: 1000, leaseMs: 500 },
  /** Round trips of up to half a second. */
  wan: { heartbeatMs: 500, electionMs: 5000, leaseMs: 5000 },
  /** Slow enough to be watched. */
  classroom: { heartbeatMs: 1000, electionMs: 5000, leaseMs: 5000 },
} as const satisfies Record<string, TimingValues>;

const profileNames = ['fast', 'default', 'wan', 'classroom'] as const;
const profileError = 'expected "fast", "default", "wan" or "classroom"';
const timingShape = z
  .union(
    [
      z.enum(profileNames).transform(profile => ({ profile })),
      z.strictObject({
        profile: z.enum(profileNames).default('default'),
        heartbeatMs: positive('milliseconds').optional(),
        electionMs: positive('milliseconds').optional(),
        leaseMs: positive('milliseconds').optional(),
      }),
    ],
    {
      error: `${profileError}, or an object like {"profile": "default", "leaseMs": 800}`,
    },
  )
  .transform(
    ({ profile, ...own }): TimingValues =>
      completeTiming(timingProfiles[profile], withoutGaps(own)),
  )
  .superRefine(({ heartbeatMs, electionMs, leaseMs }, context) => {
    const refuse = (field: string, message: string): void =>
      context.addIssue({ code: 'custom', path: [field], message });
    if (electionMs < 3 * heartbeatMs) {
      refuse('electionMs', `expected at least 3 heartbeats of ${heartbeatMs} ms`);
    }
    if (leaseMs < 2 * heartbeatMs) {
      refuse(
        'leaseMs',
        `expected at least 2 heartbeats of ${heartbeatMs} ms, to be renewed in time`,
      );
    }
    if (leaseMs > leaseMaxMs) refuse('leaseMs', 'expected at most an hour');
    if (leaseMs > 2 * electionMs) {
      const why = 'a new leader would wait for longer than its election took';
      refuse('leaseMs', `expected at most twice the election time of ${electionMs} ms: ${why}`);
    }
  });

/**
 * Fills in omitted values from the profile. If the profile's value conflicts with the given ones,
 * it is derived from them instead, with the heartbeat ratios of the default profile.
 */
function completeTiming(profile: TimingValues, given: Partial<TimingValues>): TimingValues {
  const { heartbeatMs = profile.heartbeatMs } = given;
  const isElectionTooShort = profile.electionMs < 3 * heartbeatMs;
  const { electionMs = isElectionTooShort ? 5 * heartbeatMs : profile.electionMs } = given;
  let { leaseMs } = profile;
  if (leaseMs < 2 * heartbeatMs) leaseMs = Math.ceil(2.5 * heartbeatMs);
  if (leaseMs > 2 * electionMs) leaseMs = electionMs;
  return { heartbeatMs, electionMs, leaseMs: given.leaseMs ?? leaseMs };
}

const withoutGaps = <T extends object>(values: T): { [Key in keyof T]?: NonNullable<T[Key]> } =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as {
    [Key in keyof T]?: NonNullable<T[Key]>;
  };

/** A smaller quota could be filled by state that clients cannot delete. */
export const memoryQuotaMinBytes = 16 * mebibyte;

const limitsShape = z.strictObject(
  {
    /** Largest body of a request, before and after decompression. */
    bodyMaxBytes: positive('bytes')
      .max(16 * mebibyte, { error: 'expected at most 16 MiB' })
      .default(8 * mebibyte),
    /** Writes that wait for their commit, at the leader and at a client server. */
    uncommittedMaxBytes: positive('bytes').default(64 * mebibyte),
    /** Newest part of the log that a server keeps in memory. */
    tailMaxBytes: positive('bytes').default(8 * mebibyte),
    /**
     * Through so many hands an entry passes from the leader on, where that is nearer. 1: all pull
     * from the leader, as long as they reach it.
     */
    pullDepthMax: positive('servers').default(3),
    /** A server saves its state after so many bytes of log, or as many as it saved last. */
    snapshotIntervalBytes: positive('bytes').default(64 * mebibyte),
    /** Below this much free room writes are refused; at most a twentieth of the disk. */
    diskReserveBytes: positive('bytes').default(16 * mebibyte),
    /** All files are read once a day, at this speed, or faster when they are many. */
    checkBytesPerSecond: positive('bytes a second').default(8 * mebibyte),
    /** Idempotency keys: 76 bytes each, and what was answered. The leader's counts. */
    idempotencyMaxBytes: positive('bytes')
      .min(mebibyte, { error: 'expected at least 1 MiB' })
      .default(64 * mebibyte),
    /** The past of the keys: so many change sets, bytes and hours are kept. The leader's count. */
    historyMaxRevisions: positive('revisions').default(100_000),
    historyMaxBytes: positive('bytes').default(64 * mebibyte),
    historyMaxHours: positive('hours').optional(),
    /** All jobs together, payloads and results included. The leader's counts. */
    jobsMaxBytes: positive('bytes').default(512 * mebibyte),
    /**
     * Memory quota for all replicated state; the smallest value among the members applies. Defaults
     * to a quarter of the heap or an eighth of the container's memory, whichever is less.
     */
    memoryQuotaBytes: positive('bytes')
      .min(memoryQuotaMinBytes, { error: 'expected at least 16 MiB' })
      .max(mebibyte * mebibyte, { error: 'expected at most 1 TiB' })
      .optional(),
    /** Connections to a client server at a time. */
    httpConnectionsMax: positive('connections').default(4096),
    /** Open streams per gateway. Defaults to 10,000, or to `httpConnectionsMax` if higher. */
    httpStreamsMax: positive('streams').optional(),
  },
  { error: shapeError },
);

const retentionShape = z.strictObject(
  {
    /** Posted entries beyond this are dropped, the oldest first, in files of 16 MiB. */
    entriesMaxBytes: positive('bytes').optional(),
    /** Posted entries older than this are dropped. */
    entriesMaxHours: positive('hours').optional(),
  },
  { error: shapeError },
);

const someText = z.string({ error: 'expected a text' }).min(1, { error: 'expected a text' });
const labelsMaxBytes = 1500;
const labelText = someText.refine(text => Buffer.byteLength(text) <= 100, {
  error: 'expected at most 100 bytes',
});

const drivers = ['process', 'docker', 'kubernetes', 'mock'] as const;
const driverError = `expected ${drivers.map(name => `"${name}"`).join(', ')}`;

const namesOf = (what: string) =>
  z.array(someText, { error: `expected a list of ${what}` }).default([]);
const allowShape = z.strictObject(
  {
    /** Programs that services may be, by path, or by name when they are on the PATH. */
    commands: namesOf('programs'),
    /** Images that containers may be made of; without a tag, all of its tags. */
    images: namesOf('images'),
    /** Files and folders that containers may see, with all that is in them. */
    mounts: namesOf('paths'),
    /** Where published ports may be listened on, beside 127.0.0.1. */
    addresses: z.array(hostSchema, { error: 'expected a list of addresses' }).default([]),
    /** Whether the engine may fetch images that it does not have. */
    pull: z.boolean({ error: 'expected true or false' }).default(false),
  },
  { error: shapeError },
);

/** Whoever may deploy services runs programs here: so nothing is allowed that is not named. */
export const workloadsShape = z.strictObject(
  {
    /** What can run services; by default, whatever something is allowed for on this machine. */
    drivers: z
      .array(z.enum(drivers, { error: driverError }), { error: `${driverError}, in a list` })
      .min(1, { error: driverError })
      .optional(),
    allow: allowShape.default(() => allowShape.parse({})),
    /** For constraints of services, such as `{"disk": "fast"}`. */
    labels: z
      .record(labelText, labelText, { error: 'expected an object of texts' })
      .refine(labels => Object.keys(labels).length <= 50, { error: 'expected at most 50' })
      // They travel with every message between the servers.
      .refine(labels => JSON.stringify(labels).length <= labelsMaxBytes, {
        error: `expected at most ${labelsMaxBytes} bytes together`,
      })
      .default({}),
    /** Where compose files are taken over TCP; servers of one machine take the next ones. */
    gatewayPort: port.default(9093),
    gatewayHost: hostSchema.default('127.0.0.1'),
    /** What a compose file has to begin with there, in a line of its own: `token …`. */
    gatewayToken: someText.min(16, { error: 'expected at least 16 characters' }).optional(),
    /** Whether a majority is asked for its loads before each deployment, or gossip is enough. */
    placement: z
      .enum(['gossip', 'ballot'], { error: 'expected "gossip" or "ballot"' })
      .default('gossip'),
  },
  { error: shapeError },
);
/** Services that may run nothing yet. */
export const noWorkloads = workloadsShape.parse({});

const configurationShape = z
  .strictObject(
    {
      num_nodes: positive('servers').optional(),
      nodes: z
        .record(
          z.string().regex(serverName, { error: serverNameRule }),
          z.preprocess(expandAddress, nodeShape),
          {
            error: 'expected an object of servers, {"n0": {"host": "localhost", "port": 50051}}',
          },
        )
        .refine(nodes => Object.keys(nodes).length > 0, { error: 'expected at least one server' })
        // Nobody is called "constructor" unless the file says so.
        .transform(nodes => Object.assign(Object.create(null) as typeof nodes, nodes)),
      clusterName: z
        .string({ error: 'expected a text' })
        .min(1, { error: 'expected a name' })
        .max(64, { error: 'expected at most 64 characters' })
        .default('gossip-raft'),
      /** Relative to the configuration file. Each server has a folder of its own in it. */
      dataDirectory: z.string({ error: 'expected a path' }).min(1).default('./data'),
      timing: timingShape.default(timingProfiles.default),
      limits: limitsShape.default(() => limitsShape.parse({})),
      /** How long posted entries can be read; for ever unless told otherwise. */
      retention: retentionShape.default(() => retentionShape.parse({})),
      /** Without it, servers run no services. */
      workloads: workloadsShape.optional(),
      /** Names under which client servers are reached, beside addresses and localhost. */
      allowedHosts: z
        .array(
          z.string({ error: 'expected a host name' }).min(1, { error: 'expected a host name' }),
          {
            error: 'expected a list of host names, ["raft.example.com"]',
          },
        )
        .default([]),
    },
    { error: shapeError },
  )
  .superRefine(({ workloads }, context) => {
    if (workloads === undefined || isLoopback(workloads.gatewayHost)) return;
    if (workloads.gatewayToken !== undefined) return;
    const message = 'is needed where others than this machine reach the gateway';
    context.addIssue({ code: 'custom', path: ['workloads', 'gatewayToken'], message });
  })
  .superRefine(({ nodes }, context) => {
    const users = new Map<string, string>();
    for (const [id, { host, port: number }] of Object.entries(nodes)) {
      // Two names for one place.
      const address = formatAddress({ host: canonicalHost(host), port: number });
      const other = users.get(address);
      if (other !== undefined) {
        const message = `${address} is taken by ${other} already`;
        context.addIssue({ code: 'custom', path: ['nodes', id, 'port'], message });
      }
      users.set(address, id);
    }
  });

export type ClusterConfiguration = z.infer<typeof configurationShape>;
export type Workloads = NonNullable<ClusterConfiguration['workloads']>;

function shapeError(issue: { code?: string; keys?: readonly string[] | undefined }): string {
  return issue.code === 'unrecognized_keys'
    ? `unknown field ${issue.keys?.map(key => `"${key}"`).join(', ')}`
    : 'expected an object';
}

export type ParsedConfiguration =
  | { readonly type: 'valid'; readonly configuration: ClusterConfiguration }
  | {
      readonly type: 'invalid';
      readonly field: string;
      /** The same, step by step; of an unknown field, its own. */
      readonly path: readonly PropertyKey[];
      readonly problem: string;
    };

/** Checks a configuration and fills in the defaults; or names the first field that is wrong. */
export function parseConfiguration(value: unknown): ParsedConfiguration {
  const result = configurationShape.safeParse(value);
  if (result.success) return { type: 'valid', configuration: result.data };
  const [issue] = result.error.issues;
  const detail = issue?.code === 'invalid_key' ? issue.issues[0]?.message : undefined;
  return {
    type: 'invalid',
    field: issue?.path.join('.') ?? '',
    path: pathOf(issue),
    problem: detail ?? issue?.message ?? 'not a configuration',
  };
}

function pathOf(issue: z.core.$ZodIssue | undefined): readonly PropertyKey[] {
  const path = issue?.path ?? [];
  return issue?.code === 'unrecognized_keys' ? [...path, ...issue.keys.slice(0, 1)] : path;
}
