import type { ActiveCondition } from '../../common/conditions/condition.ts';
import type { SeqRanges } from '../../common/seq-range.ts';
import type { Config, GossipEntry } from '../../consensus/state/types.ts';
import type { Caller__Output as Caller } from '../../transport/generated/gossipraft/Caller.ts';
import type { Counters__Output as Counters } from '../../transport/generated/gossipraft/Counters.ts';
import type { Description__Output as Description } from '../../transport/generated/gossipraft/Description.ts';
import type { Diagnostics__Output as Diagnostics } from '../../transport/generated/gossipraft/Diagnostics.ts';
import type { Figure__Output as Figure } from '../../transport/generated/gossipraft/Figure.ts';
import type { Foreigner__Output as Foreigner } from '../../transport/generated/gossipraft/Foreigner.ts';
import type { MachineCode__Output as MachineCode } from '../../transport/generated/gossipraft/MachineCode.ts';
import type { QueueActivity__Output as QueueActivity } from '../../transport/generated/gossipraft/QueueActivity.ts';
import type { SecurityStatus__Output as SecurityStatus } from '../../transport/generated/gossipraft/SecurityStatus.ts';
import type { Telemetry__Output as Telemetry } from '../../transport/generated/gossipraft/Telemetry.ts';
import { readCondition } from '../../transport/wire/conditions.ts';
import { readConfig, readGossipEntry } from '../../transport/wire/gossip.ts';

/** One server's own view of the cluster. */
export type ServerDescription = {
  readonly server: string;
  readonly leader: string | undefined;
  /** Undefined while the server belongs to no cluster. */
  readonly config: Config | undefined;
  /** The gossiped status of each server that this server knows, starting with its own. */
  readonly facts: readonly GossipEntry[];
  readonly connectedPeers: readonly string[];
  readonly startedAtWallMs: number;
  readonly counters: Counters | undefined;
  readonly leaseRemainingMs: number;
  /** The election timeout in effect. Undefined if the server is known only from gossip. */
  readonly electionTimeoutMs?: number;
  /** Servers of other clusters that this server has recently been in contact with. */
  readonly foreigners: readonly Foreigner[];
  /** Pending membership changes from the server's configuration file, with reasons. */
  readonly openChanges: readonly string[];
  /** The server lost log entries and does not vote until it has recovered them. */
  readonly isRecovering: boolean;
  /** Descriptions of the server's corrupt or missing files. */
  readonly damagedFiles: readonly string[];
  /** The journal entries that the server should have, but cannot read. A long list is truncated. */
  readonly missingEntries?: SeqRanges;
  /** The server has no disk space for new writes. */
  readonly isDiskFull: boolean;
  /** The space on the data directory's disk; undefined if the server does not report it. */
  readonly diskSpace?: { readonly freeBytes: number; readonly totalBytes: number } | undefined;
  /** The security mode and certificates. */
  readonly security?: SecurityStatus | undefined;
  /** The server's software version. */
  readonly version: string;
  /** The cluster's feature level in this server's applied state. */
  readonly commandLevel: number;
  /** Set if the server holds the cluster below the highest feature level that it supports. */
  readonly levelHold?: { readonly heldLevel: number; readonly supportedLevel: number } | undefined;
  /** Metrics of the server's state machines. */
  readonly figures: readonly Figure[];
  /** Clients that currently write through this server. A long list is truncated. */
  readonly callers: readonly Caller[];
  /** Job activity per queue since the server started. Empty unless `wantsQueues` was set. */
  readonly queues: readonly QueueActivity[];
  readonly staleJobTokens: number;
  /** Number of queues missing from `queues`, because a server reports only a limited number. */
  readonly omittedQueues?: number;
  /** Divergence and failed migrations of the server's custom state machines. */
  readonly machineProblems?: readonly string[];
  /** Identifies the code of the server's custom state machines. */
  readonly machineCode: readonly MachineCode[];
  /** The problems that the server sees. */
  readonly conditions: readonly ActiveCondition[];
  /** Latencies, links and recent leaders; undefined if the server does not measure them. */
  readonly telemetry?: Telemetry | undefined;
  /** Why the server rejects reads and writes until an upgrade completes. */
  readonly upgradeOutage?: string | undefined;
  /** The bytes received and the time left, while the server downloads a snapshot. */
  readonly download?: string | undefined;
  /** Results of the server's probes. Set only with `wantsDiagnostics`. */
  readonly diagnostics?: Diagnostics | undefined;
};

export const parseDescription = (description: Description): ServerDescription => ({
  server: description.server,
  leader: description.leader,
  config: description.config ? readConfig(description.config) : undefined,
  facts: description.facts.map(readGossipEntry),
  connectedPeers: description.connectedPeers,
  startedAtWallMs: description.startedAtWallMs,
  counters: description.counters ?? undefined,
  leaseRemainingMs: description.leaseRemainingMs,
  electionTimeoutMs: description.electionTimeoutMs,
  foreigners: description.foreigners,
  openChanges: description.openChanges,
  isRecovering: description.isRecovering,
  damagedFiles: description.damagedFiles,
  missingEntries: description.missingEntries?.ranges ?? [],
  isDiskFull: description.isDiskFull,
  diskSpace: description.diskTotalBytes
    ? { freeBytes: description.diskFreeBytes, totalBytes: description.diskTotalBytes }
    : undefined,
  security: description.security ?? undefined,
  version: description.version,
  commandLevel: description.commandLevel,
  levelHold: description.levelHold ?? undefined,
  figures: description.figures,
  callers: description.callers,
  queues: description.queues,
  omittedQueues: description.omittedQueues,
  machineProblems: description.machineProblems,
  machineCode: description.machineCode,
  conditions: description.conditions.map(readCondition),
  telemetry: description.telemetry ?? undefined,
  upgradeOutage: description.upgradeOutage,
  download: description.download,
  diagnostics: description.diagnostics ?? undefined,
  staleJobTokens: description.staleJobTokens,
});
