import { z } from 'zod';
import { canonicalHost, formatAddress, isLoopback } from '../common/addresses.ts';
import { invalidServerNameMessage, serverNamePattern } from '../common/server-name.ts';
import { leaseMaxMs, mebibyte, membersMax, votersMax } from '../common/types.ts';
import { hourMs } from '../common/units.ts';
import { expandAddress, hostSchema, portSchema } from './address-schemas.ts';
import { formatObjectError } from './object-error.ts';
import { securitySchema } from './security-settings.ts';
import { listPods, statefulSetSchema } from './stateful-set-settings.ts';
import { workloadsSchema } from './workloads-settings.ts';

/* Schema of cluster-configuration.json. Only `nodes` is required, or `statefulSet` in its place. */

const positiveInteger = (unit: string) =>
  z
    .number({ error: `expected a number of ${unit}` })
    .int({ error: `expected an integer number of ${unit}` })
    .positive({ error: `expected more than 0 ${unit}` });

const priorityMax = 1000;
const priorityError = { error: `expected an integer from 0 to ${priorityMax}` };

const nodeSchema = z.strictObject(
  {
    host: hostSchema,
    port: portSchema,
    /**
     * The server's location, such as an availability zone. Entries enter each zone once. Each server
     * reads its own value, and applies an edit while it runs.
     */
    zone: z.string({ error: 'expected a string' }).optional(),
    /**
     * Set to false for a server that replicates but never votes or leads. An edit promotes or
     * demotes a running member. Defaults to true.
     */
    voter: z.boolean({ error: 'expected true or false' }).optional(),
    /**
     * Of the healthy voters, the one with the highest priority leads. Each server reads its own
     * value, and applies an edit while it runs. From 0 to 1000; defaults to 1.
     */
    priority: z.int(priorityError).min(0, priorityError).max(priorityMax, priorityError).optional(),
  },
  { error: formatObjectError },
);

function checkServerCounts(nodes: readonly z.infer<typeof nodeSchema>[]): string | undefined {
  const voterCount = nodes.filter(({ voter }) => voter !== false).length;
  if (nodes.length === 0) return 'expected at least one server';
  if (nodes.length > membersMax)
    return `expected at most ${membersMax} servers, got ${nodes.length}`;
  if (voterCount === 0) return 'expected at least one voter, but every server has "voter": false';
  return voterCount > votersMax
    ? `expected at most ${votersMax} voters, got ${voterCount}; set "voter": false on the others`
    : undefined;
}

/** Raft timing parameters. */
export type TimingValues = {
  /** Heartbeat interval in milliseconds; 200 in the default profile. */
  readonly heartbeatMs: number;
  /** Election timeout in milliseconds; 1000 in the default profile. */
  readonly electionMs: number;
  /** Leader lease duration in milliseconds; 500 in the default profile. */
  readonly leaseMs: number;
};

export const timingProfiles = {
  /** For servers on one machine or in one rack. */
  fast: { heartbeatMs: 50, electionMs: 400, leaseMs: 300 },
  default: { heartbeatMs: 200, electionMs: 1000, leaseMs: 500 },
  /** For round-trip times of up to 500 ms. */
  wan: { heartbeatMs: 500, electionMs: 5000, leaseMs: 5000 },
  /** For demonstrations: slow enough to follow in the logs. */
  classroom: { heartbeatMs: 1000, electionMs: 5000, leaseMs: 5000 },
} as const satisfies Record<string, TimingValues>;

const profileNames = ['fast', 'default', 'wan', 'classroom'] as const;
const profileError = 'expected "fast", "default", "wan" or "classroom"';
const timingSchema = z
  .union(
    [
      z.enum(profileNames).transform(profile => ({ profile })),
      z.strictObject(
        {
          profile: z.enum(profileNames).default('default'),
          heartbeatMs: positiveInteger('milliseconds').optional(),
          electionMs: positiveInteger('milliseconds').optional(),
          leaseMs: positiveInteger('milliseconds').optional(),
        },
        { error: formatObjectError },
      ),
    ],
    {
      error: `${profileError}, or an object like {"profile": "default", "leaseMs": 800}`,
    },
  )
  .transform(
    ({ profile, ...overrides }): TimingValues =>
      completeTiming(timingProfiles[profile], omitUndefined(overrides)),
  )
  .superRefine(({ heartbeatMs, electionMs, leaseMs }, context) => {
    const reject = (field: string, message: string): void =>
      context.addIssue({ code: 'custom', path: [field], message });
    if (electionMs < 3 * heartbeatMs) {
      reject('electionMs', `expected at least 3 heartbeats of ${heartbeatMs} ms`);
    }
    if (leaseMs < 2 * heartbeatMs) {
      reject(
        'leaseMs',
        `expected at least 2 heartbeats of ${heartbeatMs} ms, so the lease is renewed in time`,
      );
    }
    if (leaseMs > leaseMaxMs) reject('leaseMs', 'expected at most an hour');
    if (leaseMs > 2 * electionMs) {
      const reason = 'waiting for the old lease to expire would dominate failover time';
      reject(
        'leaseMs',
        `expected at most twice the election timeout of ${electionMs} ms: ${reason}`,
      );
    }
  });

/**
 * Fills in omitted values from the profile. If the profile's value conflicts with the given ones,
 * it is derived from them instead, with the heartbeat ratios of the default profile.
 */
function completeTiming(profile: TimingValues, overrides: Partial<TimingValues>): TimingValues {
  const { heartbeatMs = profile.heartbeatMs } = overrides;
  const isElectionTooShort = profile.electionMs < 3 * heartbeatMs;
  const { electionMs = isElectionTooShort ? 5 * heartbeatMs : profile.electionMs } = overrides;
  let { leaseMs } = profile;
  if (leaseMs < 2 * heartbeatMs) leaseMs = Math.ceil(2.5 * heartbeatMs);
  if (leaseMs > 2 * electionMs) leaseMs = electionMs;
  return { heartbeatMs, electionMs, leaseMs: overrides.leaseMs ?? leaseMs };
}

const omitUndefined = <T extends object>(values: T): { [Key in keyof T]?: NonNullable<T[Key]> } =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as {
    [Key in keyof T]?: NonNullable<T[Key]>;
  };

/**
 * The minimum memory quota. A smaller quota could be filled entirely by state that clients cannot
 * delete.
 */
export const memoryQuotaMinBytes = 16 * mebibyte;

const limitsSchema = z.strictObject(
  {
    /** Maximum request body size in bytes, before and after decompression. Defaults to 10 MiB. */
    bodyMaxBytes: positiveInteger('bytes')
      .max(16 * mebibyte, { error: 'expected at most 16 MiB' })
      .default(10 * mebibyte),
    /**
     * Backpressure limit on the bytes of uncommitted writes, at the leader and at each gateway.
     * The leader can exceed it by one batch. Defaults to 64 MiB.
     */
    uncommittedMaxBytes: positiveInteger('bytes').default(64 * mebibyte),
    /** Bytes of recent log entries that a server caches in memory. Defaults to 8 MiB. */
    tailMaxBytes: positiveInteger('bytes').default(8 * mebibyte),
    /**
     * Bytes of recently read journal entries that a server caches in memory, capped at a quarter of
     * its default memory quota. Defaults to 64 MiB.
     */
    pageCacheMaxBytes: positiveInteger('bytes').default(64 * mebibyte),
    /**
     * Maximum number of replication hops from the leader when followers pull from a nearer peer.
     * With 1, every follower that can reach the leader pulls from it. Defaults to 3.
     */
    pullDepthMax: positiveInteger('servers').default(3),
    /**
     * The most bytes of log between snapshots. The size of the last snapshot applies instead if it is
     * larger. Defaults to 64 MiB.
     */
    snapshotIntervalBytes: positiveInteger('bytes').default(64 * mebibyte),
    /**
     * Disk space in bytes kept for deletions, revocations and other essential writes on a full
     * disk, capped at 5% of the disk. Defaults to 16 MiB.
     */
    diskReserveBytes: positiveInteger('bytes').default(16 * mebibyte),
    /**
     * Read rate of the daily file scrub in bytes per second. It is exceeded if the scrub would not
     * finish within a day. Defaults to 8 MiB.
     */
    checkBytesPerSecond: positiveInteger('bytes per second').default(8 * mebibyte),
    /**
     * Memory in bytes for idempotency records: 50 bytes each plus the stored result. The leader's
     * value applies to all servers. Defaults to 64 MiB.
     */
    idempotencyMaxBytes: positiveInteger('bytes')
      .min(mebibyte, { error: 'expected at least 1 MiB' })
      .default(64 * mebibyte),
    /** Revisions of key history to keep. The leader's value applies. Defaults to 100,000. */
    historyMaxRevisions: positiveInteger('revisions').default(100_000),
    /** Bytes of key history to keep. The leader's value applies. Defaults to 64 MiB. */
    historyMaxBytes: positiveInteger('bytes').default(64 * mebibyte),
    /** Hours of key history to keep. The leader's value applies. Unlimited by default. */
    historyMaxHours: positiveInteger('hours').optional(),
    /**
     * Memory in bytes for all jobs, including payloads and results. The leader's value applies to
     * all servers. Defaults to 512 MiB.
     */
    jobsMaxBytes: positiveInteger('bytes').default(512 * mebibyte),
    /**
     * Keys, jobs and other items that one transaction may touch, which bounds how long other writes
     * wait for it. The leader's value applies. Unlimited by default; at least 2,000.
     */
    transactionMaxCost: z
      .int({ error: 'expected an integer without quotes, such as 20000' })
      // Less would refuse fenced writes and workers' reports, which users cannot split.
      .min(2000, { error: 'expected at least 2000, or omit the field for no limit' })
      .optional(),
    /**
     * Memory quota for all replicated state; the smallest value among the members applies. Defaults
     * to a quarter of the heap or an eighth of the container's memory, whichever is less.
     */
    memoryQuotaBytes: positiveInteger('bytes')
      .min(memoryQuotaMinBytes, { error: 'expected at least 16 MiB' })
      .max(mebibyte * mebibyte, { error: 'expected at most 1 TiB' })
      .optional(),
    /**
     * Time limit of a custom state machine's query, or of the commands in one transaction. Defaults
     * to a quarter of the election timeout, and can be at most half of it.
     */
    machineTimeoutMs: positiveInteger('milliseconds').optional(),
    /** Time limit of a custom state machine's migration, up to an hour. Defaults to 30,000. */
    migrationTimeoutMs: positiveInteger('milliseconds')
      .max(hourMs, { error: 'expected at most an hour' })
      .optional(),
    /** Maximum concurrent connections per gateway, not counting streams. Defaults to 8192. */
    httpConnectionsMax: positiveInteger('connections').default(8192),
    /** Open streams per gateway. Defaults to 20,000, or to `httpConnectionsMax` if higher. */
    httpStreamsMax: positiveInteger('streams').optional(),
    /** Gateways log HTTP requests that take at least this long. Defaults to 1000. */
    slowRequestMs: positiveInteger('milliseconds').optional(),
  },
  { error: formatObjectError },
);

const retentionSchema = z.strictObject(
  {
    /**
     * Journal size in bytes above which the oldest entries are dropped, in files of up to 16 MiB.
     * With retention rules, it takes from the largest group. Unlimited by default.
     */
    entriesMaxBytes: positiveInteger('bytes').optional(),
    /** Age in whole hours after which journal entries without a rule are dropped. Unlimited by default. */
    entriesMaxHours: positiveInteger('hours').optional(),
  },
  { error: formatObjectError },
);

export const configurationSchema = z
  .strictObject(
    {
      /** Makes the pods of a Kubernetes StatefulSet the members, in place of `nodes`. */
      statefulSet: statefulSetSchema.optional(),
      /** Optional server count. A mismatch with `nodes` only causes a warning. */
      num_nodes: positiveInteger('servers').optional(),
      /** The gRPC address of each server, by server name. */
      nodes: z
        .record(
          z.string().regex(serverNamePattern, { error: invalidServerNameMessage }),
          z.preprocess(expandAddress, nodeSchema),
          {
            error: 'expected an object of servers, {"n0": {"host": "localhost", "port": 50051}}',
          },
        )
        .superRefine((nodes, context) => {
          const message = checkServerCounts(Object.values(nodes));
          if (message !== undefined) context.addIssue({ code: 'custom', message });
        })
        // Drop the prototype, so that a lookup such as `nodes['constructor']` finds nothing.
        .transform(nodes => Object.assign(Object.create(null) as typeof nodes, nodes)),
      /** New servers join only a cluster with this name. Defaults to `gossip-raft`. */
      clusterName: z
        .string({ error: 'expected a string' })
        .min(1, { error: 'expected a name' })
        .max(64, { error: 'expected at most 64 characters' })
        .default('gossip-raft'),
      /**
       * Parent of the per-server data directories, relative to the configuration file. Defaults to
       * `./data`.
       */
      dataDirectory: z.string({ error: 'expected a path' }).min(1).default('./data'),
      /** A timing profile name, or a profile with overrides. Defaults to the `default` profile. */
      timing: timingSchema.default(timingProfiles.default),
      limits: limitsSchema.default(() => limitsSchema.parse({})),
      /** Retention limits for journal entries. By default they are kept forever. */
      retention: retentionSchema.default(() => retentionSchema.parse({})),
      /** Enables services. If omitted, the servers run none. */
      workloads: workloadsSchema.optional(),
      /**
       * Enables TLS and tokens, or with `"mode": "off"` declares the network trusted. If omitted,
       * all ports are on loopback, and only the server's account and root control services.
       */
      security: securitySchema.optional(),
      /** Host names that gateways accept besides IP addresses and localhost. Defaults to none. */
      allowedHosts: z
        .array(
          z.string({ error: 'expected a host name' }).min(1, { error: 'expected a host name' }),
          {
            error: 'expected a list of host names, ["raft.example.com"]',
          },
        )
        .default([]),
    },
    { error: formatObjectError },
  )
  .superRefine(({ workloads, security }, context) => {
    if (workloads === undefined || isLoopback(workloads.gatewayHost)) return;
    if (workloads.gatewayToken !== undefined || security?.mode !== 'off') return;
    const message = 'required when gatewayHost is not a loopback address';
    context.addIssue({ code: 'custom', path: ['workloads', 'gatewayToken'], message });
  })
  .superRefine(({ limits: { machineTimeoutMs = 0 }, timing: { electionMs } }, context) => {
    if (!(machineTimeoutMs > electionMs / 2)) return;
    const message =
      `expected at most half the election timeout of ${electionMs} ms, or a slow command would ` +
      'depose the leader; raise timing.electionMs too';
    context.addIssue({ code: 'custom', path: ['limits', 'machineTimeoutMs'], message });
  })
  .superRefine(({ nodes }, context) => {
    const serverByAddress = new Map<string, string>();
    for (const [id, { host, port: portNumber }] of Object.entries(nodes)) {
      // Normalize the host, since localhost and 127.0.0.1 are the same address.
      const address = formatAddress({ host: canonicalHost(host), port: portNumber });
      const existingId = serverByAddress.get(address);
      if (existingId !== undefined) {
        const message = `${address} is already used by ${existingId}`;
        context.addIssue({ code: 'custom', path: ['nodes', id, 'port'], message });
      }
      serverByAddress.set(address, id);
    }
  });

export type ClusterConfiguration = z.infer<typeof configurationSchema>;
export type Workloads = NonNullable<ClusterConfiguration['workloads']>;

export type ParsedConfiguration =
  | { readonly type: 'valid'; readonly configuration: ClusterConfiguration }
  | {
      readonly type: 'invalid';
      readonly field: string;
      /** `field` as path segments. For an unknown field, the path includes that field's name. */
      readonly path: readonly PropertyKey[];
      readonly problem: string;
    };

/**
 * How many pods stand in for `nodes`. A client needs only one of them to learn the members, and a
 * server asks Kubernetes.
 */
const seedPodCount = 3;

/** Validates a configuration and fills in defaults, or reports the first invalid field. */
export function parseConfiguration(value: unknown): ParsedConfiguration {
  const fields: { nodes?: unknown; statefulSet?: unknown } = Object(value);
  const { data: statefulSet } = statefulSetSchema.safeParse(fields.statefulSet);
  if (statefulSet !== undefined && fields.nodes !== undefined) {
    const problem = 'expected either this field or statefulSet, not both';
    return { type: 'invalid', field: 'nodes', path: ['nodes'], problem };
  }
  const result = configurationSchema.safeParse(
    statefulSet === undefined ? value : { ...fields, nodes: listPods(statefulSet, seedPodCount) },
  );
  if (result.success) return { type: 'valid', configuration: result.data };
  const issues = result.error.issues.flatMap(unwrapUnion);
  // A misspelled field also causes an issue about the missing one, which helps less.
  const issue = issues.find(({ code }) => code === 'unrecognized_keys') ?? issues[0];
  const detail = issue?.code === 'invalid_key' ? issue.issues[0]?.message : undefined;
  return {
    type: 'invalid',
    field: issue?.path.join('.') ?? '',
    path: getIssuePath(issue),
    problem: detail ?? issue?.message ?? 'expected a cluster configuration object',
  };
}

/** If the value has the shape of one alternative, returns the issues about its fields. */
function unwrapUnion(issue: z.core.$ZodIssue): z.core.$ZodIssue[] {
  if (issue.code !== 'invalid_union') return [issue];
  const inner = issue.errors.find(issues => issues.every(({ path }) => path.length > 0));
  return inner?.map(entry => ({ ...entry, path: [...issue.path, ...entry.path] })) ?? [issue];
}

function getIssuePath(issue: z.core.$ZodIssue | undefined): readonly PropertyKey[] {
  const path = issue?.path ?? [];
  return issue?.code === 'unrecognized_keys' ? [...path, ...issue.keys.slice(0, 1)] : path;
}
