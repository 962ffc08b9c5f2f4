import { unreachable } from '../../common/assert.ts';
import type { Effect, LogIndex, Message, NodeId } from '../../consensus/state/types.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { Counters } from './counters.ts';
import type { HostListener, MetadataWriter, Observer, Outbox } from './environment.ts';
import type { Host } from './host.ts';
import type { HostContext } from './host-context.ts';
import { PauseHistory } from './pause-history.ts';

export type EffectRunnerOptions = {
  readonly context: HostContext;
  readonly metadata: MetadataWriter;
  readonly outbox: Outbox;
  readonly observer: Observer;
  readonly listener: HostListener;
  readonly reclaimer: { reclaim(source: NodeId): Promise<void> };
};

/**
 * Creates the function that executes one effect. Effects must run in order, so that state is
 * durable before a message reveals it.
 */
export function createEffectRunner({
  context: { host, log, applyLoop, requests, counters, snapshots, clock, conditions },
  metadata,
  outbox,
  observer,
  listener,
  reclaimer,
}: EffectRunnerOptions): (effect: Effect) => void {
  const persist = (write: () => void): void => {
    const startedAt = host.now();
    persistOrFail(write, listener);
    const durationMs = host.now() - startedAt;
    if (durationMs > 0) host.dispatch({ type: 'metadataWritten', durationMs });
  };
  const remember = (patch: Extract<Effect, { type: 'remember' }>['what']): void => {
    const { committed, ...others } = patch;
    // The periodic save of the commit position must not stop the heartbeats while the disk is busy.
    if (committed === undefined || Object.keys(others).length > 0 || !metadata.saveCommit)
      persist(() => metadata.update(patch));
    else metadata.saveCommit(committed).catch((error: Error) => listener.onMetadataFailure(error));
  };
  const pauses = new PauseHistory(clock);
  conditions.addSource(() => pauses.listConditions(host.view().identity.id));
  return effect => {
    switch (effect.type) {
      case 'persistVote':
        return persist(() => metadata.persistVote(effect.term, effect.vote));
      case 'persistConfig':
        persist(() => metadata.persistConfig(effect.config));
        return listener.onConfig();
      case 'remember':
        return remember(effect.what);
      case 'append':
        observer.appending?.(effect.entries);
        return log.append(effect.entries, effect.logGeneration);
      case 'truncate':
        return log.truncate(effect.fromIndex, effect.logGeneration);
      case 'resetLog':
        return log.reset(effect.base, effect.logGeneration);
      case 'fetchSnapshot':
        return snapshots.fetch(effect.source, effect.replacesThrough);
      case 'reclaimSpace':
        return void reclaimer.reclaim(effect.source);
      case 'loadSnapshot':
        return snapshots.load(effect.position);
      case 'send':
        countMessage(counters, effect.message);
        return outbox.send(effect.message);
      case 'readEntries':
        readEntries(effect, host, log).catch((error: Error) => listener.onHalt(error.message));
        return undefined;
      case 'apply':
        requests.committed(effect.upTo);
        return applyLoop.applyUpTo(effect.upTo as LogIndex);
      case 'answered':
        return requests.answered(effect);
      case 'removed':
        return listener.onRemoved();
      case 'elected':
        return requests.elected();
      case 'deposed':
        return requests.deposed(effect);
      case 'tell':
        if (effect.event.type === 'processPaused') pauses.record(effect.event.durationMs);
        return observer.onEvent(effect.event);
      case 'halt':
        // Stop first, so that events already in the inbox produce no further effects.
        host.stop();
        return listener.onHalt(effect.reason);
      default:
        return unreachable(effect);
    }
  };
}

/**
 * Runs a metadata write and rethrows on failure: the effects that follow rely on it being durable.
 */
function persistOrFail(write: () => void, listener: HostListener): void {
  try {
    write();
  } catch (error) {
    listener.onMetadataFailure(error as Error);
    throw error;
  }
}

async function readEntries(
  effect: Extract<Effect, { type: 'readEntries' }>,
  host: Host,
  log: LogStore,
): Promise<void> {
  const { puller, pullId } = effect;
  const entries = await log.read(effect);
  host.dispatch({ type: 'entriesRead', puller, pullId, entries });
}

function countMessage(counters: Counters, { body: { type } }: Message): void {
  counters.messagesSent += 1;
  counters.messagesByKind[type] = (counters.messagesByKind[type] ?? 0) + 1;
}
