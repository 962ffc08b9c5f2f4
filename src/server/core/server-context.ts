import type { ClusterReference } from '../../consensus/state/cluster-identity.ts';
import type { NodeId } from '../../consensus/state/types.ts';
import type { CreatedHost } from '../../host/create-host.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';
import type { Caller } from '../../transport/generated/gossipraft/Caller.ts';
import type { TroubleCounts } from '../../transport/peer/fault-injection.ts';
import type { Transport } from '../../transport/peer/transport.ts';
import type { TextRecords } from '../mirrors/text-mirror.ts';
import type { Foreigners } from './foreign-peers.ts';
import type { RequestTimes } from './request-times.ts';

/** The parts of a running server that work together: its host, and the doors of it. */
export type ServerContext = CreatedHost & {
  /** The cluster of this server, as of now. */
  readonly cluster: () => ClusterReference;
  /** Logs an unexpected error that failed one request. */
  readonly onRequestError: (error: unknown) => void;
  readonly foreigners: Foreigners;
  readonly nodeId: NodeId;
  readonly startedAtWallMs: number;
  /** Posted objects that are no longer in the log. */
  readonly archive: JournalArchive;
  readonly transport: Transport;
  /** Messages that were dropped or delayed because somebody wanted it so. */
  readonly troubles: TroubleCounts;
  /** Undefined where no records are kept for people. */
  readonly textRecords: TextRecords | undefined;
  /** Undefined where nobody wants to know. */
  readonly requestTimes: RequestTimes | undefined;
  /** Who has a stream for acknowledgements open. */
  readonly callers: Set<Caller>;
  /** What the configuration file wants of the members and has not got yet, with the reason. */
  openChanges: readonly string[];
  /** It lost a part of its log, and does not hold again what a leader has confirmed. */
  readonly isRecovering: () => boolean;
  /** Names of files that cannot be read, and of what is missing without one. */
  readonly damagedFiles: () => readonly string[];
  /** New writes find no room here. */
  readonly isDiskFull: () => boolean;
};
