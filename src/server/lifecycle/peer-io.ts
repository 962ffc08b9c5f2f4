import { join } from 'node:path';
import { systemTimers } from '../../common/scheduling/system-timers.ts';
import type { NodeId } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import type { SnapshotStore } from '../../host/core/environment.ts';
import type { StateRepair } from '../../host/integrity/state-repair.ts';
import type { EventLog } from '../../logging/event-log.ts';
import { keepEvidence } from '../../storage/directory/evidence.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import type { ServerStorage } from '../../storage/server-storage.ts';
import { writeSnapshot } from '../../storage/snapshot/snapshot-file.ts';
import {
  type InjectedFaultCounts,
  withFaultInjection,
} from '../../transport/peer/fault-injection.ts';
import { createGrpcTransport } from '../../transport/peer/grpc-transport.ts';
import type { PeerSecurity } from '../../transport/peer/peer-identity.ts';
import type { TransportListener } from '../../transport/peer/transport.ts';
import type { ServerOptions } from '../core/server-options.ts';
import type { TextMirror } from '../mirrors/text-mirror.ts';
import type { LoadedState } from '../snapshot/load-state.ts';
import { SnapshotFetcher } from '../snapshot/snapshot-fetcher.ts';
import { SnapshotSource } from '../snapshot/snapshot-source.ts';
import { resolvePeerAddresses } from './peer-addresses.ts';

type Storage = ServerStorage<LoadedState>;

type PeerHandlers = {
  readonly listener: TransportListener;
  readonly security: PeerSecurity;
  /** The host is created after the transport. */
  readonly getRepair: () => StateRepair;
};

/** A link is reconnected if a heartbeat stays unanswered for this many election timeouts. */
const silentElectionTimeoutsMax = 3;
/** A link that opened on demand closes after this many election timeouts without a request. */
const idleElectionTimeoutsMax = 4;

/** Creates the peer transport and the gRPC service that receives its messages. */
export function openTransport(
  { dataRoot, nodeId, troubles: faults }: ServerOptions,
  { loaded: { state }, log, archive }: Storage,
  raftView: View,
  { listener, security, getRepair }: PeerHandlers,
): ReturnType<typeof createGrpcTransport> & { readonly faults: InjectedFaultCounts } {
  const isMember: View['isKnown'] = server => raftView.isKnown(server);
  const directory = join(dataRoot, nodeId);
  const journalSources = { state, log, archive, timers: systemTimers };
  const snapshotSource = new SnapshotSource({
    isMember,
    directory,
    view: raftView,
    sources: journalSources,
    getRepair,
  });
  const { transport, service } = createGrpcTransport({
    cluster: () => raftView.cluster,
    isMember,
    self: nodeId as NodeId,
    silenceMs: silentElectionTimeoutsMax * raftView.timings.electionTimeoutMs,
    getSilenceMs: peer => silentElectionTimeoutsMax * raftView.peerTimeoutMs(peer),
    idleMs: idleElectionTimeoutsMax * raftView.timings.electionTimeoutMs,
    listener,
    security,
    isDistant: peer => raftView.isDistant(peer),
    fetchSnapshot: (call, envelope) => snapshotSource.serve(call, envelope),
  });
  if (faults === undefined) return { transport, service, faults: { dropped: 0, delayed: 0 } };
  const faultInjector = withFaultInjection(transport, faults, {
    leads: () => raftView.role === 'leader',
    electionTimeoutMs: () => raftView.timings.electionTimeoutMs,
  });
  return { transport: faultInjector.transport, service, faults: faultInjector.counts };
}

/** Creates a store that saves snapshots to files and fetches them from peers over gRPC. */
export function createSnapshotStore(
  { dataRoot, nodeId }: ServerOptions,
  { archive, loaded, space, metadata }: Storage,
  raftView: View,
  eventLog: EventLog,
  textMirror: TextMirror | undefined,
  security: PeerSecurity,
): SnapshotStore & { readonly fetcher: SnapshotFetcher } {
  const directory = join(dataRoot, nodeId);
  const fetcher = new SnapshotFetcher({
    envelope: source => raftView.envelopeTo(source),
    directory,
    archive,
    beforeInstall: commandLevel => metadata.prepareForSnapshot(commandLevel),
    reserveBytes: space.reserveBytes,
    security,
    addressOf: source => resolvePeerAddresses(raftView).find(({ id }) => id === source),
    log: text => eventLog.log('info', text),
  });
  return {
    save: async (position, records, isStopped) => {
      // Flush logs.txt first. Entries covered by the snapshot are not replayed after a crash, so
      // their lines would otherwise be lost.
      textMirror?.flush();
      const header = { ...raftView.cluster, position, commandLevel: loaded.state.level };
      metadata.prepareForSnapshot(header.commandLevel);
      return await writeSnapshot(space.withHalfReserve(), directory, header, records, isStopped);
    },
    fetch: (source, replacesThrough) => fetcher.fetch(source, replacesThrough),
    fetchEntries: (source, range, store) => fetcher.fetchEntries(source, range, store),
    wasOutOfSpace: () => fetcher.wasOutOfSpace,
    fetchTrims: (source, lastIndex, minIndex) => fetcher.fetchTrims(source, lastIndex, minIndex),
    keepEvidence: async (index, { position, records }, isStopped) => {
      const header = { ...raftView.cluster, position, commandLevel: loaded.state.level };
      const evidence = { index, header, records, isStopped };
      try {
        const kept = await keepEvidence(nodeFileSystem, directory, evidence);
        if (kept === undefined) return;
        const { path, omitted } = kept;
        const note = omitted.length > 0 ? `, except ${omitted.length} for lack of disk space` : '';
        eventLog.log('warn', `kept the diverged files as evidence in ${path}${note}`);
      } catch (error) {
        eventLog.log('warn', `could not keep the diverged files: ${(error as Error).message}`);
      }
    },
    fetcher,
  };
}
