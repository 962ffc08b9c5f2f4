import type { Compactor } from '../core/compactor.ts';
import type { Archive, CompactableLog, Observer } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { JournalRetention, type Retention } from './journal-retention.ts';
import { LogPurger } from './log-purger.ts';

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
    onFailure: error => observer.retentionFailed(error),
  });
  context.requests.onAdvance(() => retention.onTrimmed());
  context.conditions.addSource(() => retention.listConditions(context.host.view().identity.id));
  return retention;
}
