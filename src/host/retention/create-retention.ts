import { featureLevels } from '../../common/feature-levels.ts';
import { mebibyte } from '../../common/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { totalMachineBytes } from '../../machines/runtime/quota/memory-usage.ts';
import type { Archive, CompactableLog, Observer } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import type { Compactor } from '../journal/compactor.ts';
import { createStreamSweeper, listConsumerConditions } from './dropped-entries.ts';
import { JournalRetention, type Retention } from './journal-retention.ts';
import { LogPurger } from './log-purger.ts';

const purgeTurnCount = 3;
/** All turns fit into the minute between two purges. */
const turnMaxSeconds = 20;
/** The speed of a snapshot on a busy server. */
const snapshotBytesPerSecond = 16 * mebibyte;

export type RetentionOptions = {
  readonly log: CompactableLog;
  readonly archive: Archive;
  readonly observer: Observer;
  readonly retention: Retention;
  /** Whether the disk has no space for new writes. Default: never. */
  readonly isDiskFull?: () => boolean;
};

/** Creates a host's journal retention and subscribes it to the applied state. */
export function createRetention(
  context: HostContext,
  { log, archive, observer, retention: limits, isDiskFull }: RetentionOptions,
  compactor: Compactor,
): JournalRetention {
  const { applyLoop, clock, timers } = context;
  const retention = new JournalRetention({
    limits,
    sources: { state: applyLoop.state, log, archive, timers },
    clock,
    purger: new LogPurger({ ...context, log }, compactor),
    isDiskFull: isDiskFull ?? (() => false),
    getPurgeDelayMs: () => getPurgeDelayMs(context),
    onPass: createStreamSweeper(context, archive),
    onFailure: error => observer.retentionFailed(error),
  });
  context.requests.onAdvance(() => retention.onTrimmed());
  if (limits.maxAgeMs !== undefined) stampEachTerm(context);
  context.conditions.addSource(() => retention.listConditions(context.host.view().identity.id));
  context.conditions.addSource(() => listConsumerConditions(context, archive));
  return retention;
}

/** A trim makes a purge, and so a snapshot, due on all servers at once. They take turns by rank. */
function getPurgeDelayMs({ host, applyLoop }: HostContext): number {
  const { config, identity } = host.view();
  const rank = config?.members.filter(({ id, isVoter }) => isVoter && id < identity.id).length ?? 0;
  const seconds = Math.floor(totalMachineBytes(applyLoop.state.states) / snapshotBytesPerSecond);
  return (rank % purgeTurnCount) * Math.min(seconds, turnMaxSeconds) * 1000;
}

/** Ages count only as far as the log's timestamps, so an idle new leader must write one. */
function stampEachTerm({ host, requests, applyLoop }: HostContext): void {
  let stampedTerm = 0;
  requests.onAdvance(() => {
    const view = host.view();
    if (view.role !== 'leader' || view.term === stampedTerm) return;
    if (applyLoop.state.level < featureLevels.journalTrim) return;
    stampedTerm = view.term;
    const tick = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] });
    requests.propose([tick], result => {
      if (result.type !== 'appended') stampedTerm = 0;
    });
  });
}
