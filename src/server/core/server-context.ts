import { assert } from '../../common/assert.ts';
import type { ClusterReference } from '../../consensus/state/cluster-identity.ts';
import type { MemberChange, NodeId } from '../../consensus/state/types.ts';
import type { CreatedHost } from '../../host/create-host.ts';
import type { JournalSources } from '../../host/journal/journal-reader.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';
import type { DiskStatus } from '../../storage/fs/disk-space.ts';
import type { Caller } from '../../transport/generated/gossipraft/Caller.ts';
import type { Diagnostics } from '../../transport/generated/gossipraft/Diagnostics.ts';
import type { MachineCode } from '../../transport/generated/gossipraft/MachineCode.ts';
import type { InjectedFaultCounts } from '../../transport/peer/fault-injection.ts';
import type { Transport } from '../../transport/peer/transport.ts';
import type { AccessControl } from '../access/access-control.ts';
import type { ArchiveChecker } from '../journal/archive-checker.ts';
import type { RemovalGuard } from '../journal/removal-guard.ts';
import type { TextMirror } from '../mirrors/text-mirror.ts';
import type { ServerSecurity } from '../security/server-security.ts';
import type { Telemetry } from '../telemetry/telemetry.ts';
import type { ForeignPeerTracker } from './foreign-peers.ts';
import type { RequestTimes } from './request-times.ts';

/** The components of a running server that its RPC handlers use. */
export type ServerContext = CreatedHost & {
  readonly access: AccessControl;
  /** Returns the current identity of this server's cluster. */
  readonly cluster: () => ClusterReference;
  /** Logs an unexpected error that failed one request. */
  readonly onRequestError: (error: unknown) => void;
  readonly foreignPeers: ForeignPeerTracker;
  readonly credentials: CredentialStore;
  readonly security: ServerSecurity;
  readonly nodeId: NodeId;
  readonly startedAtWallMs: number;
  /** Holds the journal entries that were compacted out of the log. */
  readonly archive: JournalArchive;
  readonly archiveChecker: ArchiveChecker;
  readonly removalGuard: RemovalGuard;
  readonly transport: Transport;
  /** Counts of the messages dropped or delayed by fault injection. */
  readonly faults: InjectedFaultCounts;
  /** Undefined if the text mirror is disabled. */
  readonly textMirror: TextMirror | undefined;
  readonly telemetry: Telemetry;
  /** Undefined if request timing is disabled. */
  readonly requestTimes: RequestTimes | undefined;
  /** Clients that have an acknowledgement stream open. */
  readonly callers: Set<Caller>;
  /**
   * Membership changes from the configuration file that are still pending, each with its reason.
   */
  openChanges: readonly string[];
  /** Returns why a caller may not request these changes. Set if a StatefulSet decides the members. */
  findMemberConflict?: (changes: readonly MemberChange[]) => string | undefined;
  /** True after part of the log was lost, until this server has caught up with a leader. */
  readonly isRecovering: () => boolean;
  /** Returns the names of corrupt files, and name patterns for missing journal files. */
  readonly damagedFiles: () => readonly string[];
  /** Describes the progress of a snapshot download, if one is running. */
  readonly describeDownload: () => string | undefined;
  readonly describeMachineCode: () => MachineCode[];
  readonly diskStatus: () => DiskStatus;
  /** Takes a snapshot, optionally erases, and resolves with the names of deleted directories. */
  readonly snapshotOnRequest: (erases: boolean) => Promise<readonly string[]>;
  /** Probes the disk, the peer links and the configuration file. */
  readonly probe: (scope?: 'settings') => Promise<Diagnostics>;
};

const contextsByServer = new WeakMap<object, ServerContext>();

/** Links a server's public handle to its components, without exposing them to embedding programs. */
export function withServerContext<Handle extends object>(
  context: ServerContext,
  server: Handle,
): Handle {
  contextsByServer.set(server, context);
  return server;
}

export function getServerContext(server: object): ServerContext {
  const context = contextsByServer.get(server);
  assert(context !== undefined, 'the server must come from runServer');
  return context;
}

export const toSources = ({ applyLoop, log, archive, timers }: ServerContext): JournalSources => ({
  state: applyLoop.state,
  log,
  archive,
  timers,
});
