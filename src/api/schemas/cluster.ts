import { z } from 'zod';
import { flag, integer, json, named, text, texts, time } from './fields.ts';

export const health = named('Health', z.enum(['GREEN', 'YELLOW', 'RED']));
export const survives = integer.describe('How many more voters can fail.');
const position = named('Position', z.object({ term: integer, index: integer }));
const role = text.describe('The Raft role, such as `leader` or `follower`.');
const syncSource = text.nullable().describe('The server from which this one pulls entries.');
const pathLength = integer.nullable().describe('Replication hops from the leader.');

const histogram = named(
  'Histogram',
  z.object({
    bounds_ms: z.array(z.number()).describe('The inclusive upper bound of each bucket.'),
    counts: z.array(integer).describe('Samples per bucket, then those above all bounds.'),
  }),
);

/** Describes a field of a member that `details=true` adds. */
const detail = <Schema extends z.ZodType>(schema: Schema, description: string) =>
  schema.nullable().optional().describe(`${description} Needs \`details=true\`.`);

const memberDetails = {
  sync_reason: detail(
    z.enum(['leader', 'closer', 'fanOut', 'leaderUnreachable', 'noLeader']),
    'Why the server pulls from its sync source.',
  ),
  gossip: detail(
    z.array(
      z.object({
        server: text,
        age_ms: integer,
        direct: flag,
        probed: flag.describe('False if the server does not use the link, which is no fault.'),
        round_trip_ms: z.number().nullable(),
      }),
    ),
    "The age of each peer's gossiped state, and whether the direct link works.",
  ),
  totals: detail(z.object({ writes: integer, reads: integer }), 'Counts since the server started.'),
  latency: detail(
    z.object({ disk_sync: histogram, replication: histogram, commit: histogram, apply: histogram }),
    'Latencies since the server started.',
  ),
};

const member = named(
  'Member',
  z.object({
    id: text,
    address: text,
    zone: text.nullable(),
    reachable: flag.describe('The server responded to the gateway.'),
    voter: flag,
    standing: z.enum(['voter', 'nonVoter', 'learner', 'awaited', 'outside', 'unknown']),
    following: flag.describe('The server leads, or recently acknowledged the leader.'),
    recovering: flag,
    damaged_files: texts,
    disk_full: flag,
    memory_used_bytes: integer.nullable(),
    memory_quota_bytes: integer.nullable(),
    memory_budget_bytes: integer.nullable(),
    leaving: flag,
    priority: integer.nullable().describe('The leadership priority that the server announces.'),
    role: role.nullable(),
    term: integer.nullable(),
    leader: text.nullable(),
    lease_remaining_ms: integer,
    election_timeout_ms: integer
      .nullable()
      .describe('The election timeout in effect, which grows while servers are slow.'),
    configured_election_timeout_ms: integer.nullable(),
    sync_source: syncSource,
    path_length: pathLength,
    last: position.nullable(),
    durable: position.nullable(),
    commit: position.nullable(),
    applied_index: integer.nullable(),
    disk_stalled: flag.nullable(),
    age_ms: integer.describe('The age of this status; 0 if the server responded itself.'),
    version: text.nullable(),
    command_level: integer.nullable().describe('The active feature level.'),
    knows_command_level: integer.nullable().describe('The highest supported feature level.'),
    held_command_level: integer
      .nullable()
      .describe('The feature level at which the server holds the cluster.'),
    ...memberDetails,
  }),
);

const condition = z.object({
  code: text,
  severity: z.enum(['error', 'warning']),
  servers: texts,
  cause: text,
  remedy: text,
});

const caller = z.object({
  role: z.enum(['broker', 'client']).describe('`broker` is a gateway.'),
  address: text,
  url: text.nullable(),
  server: text.nullable(),
});

const foreignPeer = z.object({
  server: text,
  cluster_id: text,
  met_by: text,
  address: text,
  has_our_address: flag,
  last_met: time,
});

export const clusterStatus = named(
  'ClusterStatus',
  z.object({
    cluster: text,
    cluster_id: text.nullable(),
    health,
    reason: text,
    survives,
    term: integer,
    leader: text.nullable(),
    transferred_from: text
      .nullable()
      .describe('The former leader, while a manual transfer overrides the priorities.'),
    commit_index: integer,
    conditions: z.array(condition).describe('Problems that the servers report.'),
    changes: texts.describe('Membership changes in progress.'),
    members: z.array(member),
    clients: z.array(caller).describe('The clients that write through the leader.'),
    foreign: z.array(foreignPeer).describe('Recently seen servers of other clusters.'),
    election_timeout_ms: detail(z.number(), "The leader's election timeout."),
    heartbeat_interval_ms: detail(z.number(), "The leader's heartbeat interval."),
    gossip_timeout_ms: detail(z.number(), 'Older gossip means that its server is probably down.'),
    leaders: detail(
      z.array(
        z.object({
          term: integer,
          leader: text,
          since: time,
          transfer: text
            .nullable()
            .describe('Why the previous leader handed over; null after an election.'),
        }),
      ),
      'Recent leaders, oldest first.',
    ),
  }),
);

export const fact = named(
  'Fact',
  z
    .object({
      owner: text,
      incarnation: integer,
      version: integer,
      age_ms: integer,
      role,
      term: integer,
      leader: text.nullable(),
      vote: text.nullable(),
      seen_round: z.object({ term: integer, round: integer }),
      last: position,
      durable: position,
      commit: position,
      applied_index: integer,
      sync_source: syncSource,
      path_length: pathLength,
      pullers: integer,
      disk_stalled: flag,
    })
    .describe('The state that one server gossips about itself.'),
);

export const accepted = json(
  'A majority knows the change, which continues in the background.',
  z.object({ member: text, accepted: flag, progress: text }),
);

export const faults = z.object({
  servers: z.array(
    z.object({ id: text, state: z.enum(['running', 'starting', 'paused', 'stopped']) }),
  ),
  cuts: z
    .array(texts as unknown as z.ZodType<[string, string]>)
    .describe('The two servers of each link that is cut.'),
  can_pause: z.boolean().describe('Whether a server can be paused. False on Windows.'),
});
