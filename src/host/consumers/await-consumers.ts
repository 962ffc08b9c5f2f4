import { currentHistory } from '../../machines/journal/histories.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import type { HostContext } from '../core/host-context.ts';
import { getJournalState, type JournalSources } from '../journal/journal-reader.ts';
import { maySelectAny } from '../journal/journal-selection.ts';
import { isOvertakenHere } from './overtaken-consumers.ts';

type Request = QueryFields<'journal.awaitConsumers'>;
type Result = QueryResult<'journal.awaitConsumers'>;

/** Checks of several consumers are this far apart, so that their cost does not grow with the writes. */
const checkIntervalMs = 25;

/** Serves `journal.awaitConsumers` from the tables in memory. */
export function awaitConsumers(
  { requests, timers, clock }: Pick<HostContext, 'requests' | 'timers' | 'clock'>,
  sources: JournalSources,
  request: Request,
): Promise<Result> {
  const intervalMs = request.consumers.length > 1 ? checkIntervalMs : 0;
  return new Promise(resolve => {
    let consumers: Result['consumers'] = [];
    let checkedAtMs = 0;
    let cancelCheck: (() => void) | undefined;
    const check = (isLast = false): void => {
      cancelCheck?.();
      cancelCheck = undefined;
      checkedAtMs = clock.monotonicNow();
      consumers = request.consumers.map((consumer, index) =>
        checkConsumer(sources, consumer, (consumers[index] ?? consumer).from),
      );
      if (!isLast && !consumers.some(({ ready, changed }) => ready || changed)) return;
      unsubscribe();
      stopAwaiting();
      cancelEnd();
      resolve({ consumers });
    };
    const unsubscribe = requests.onAdvance(() => {
      if (clock.monotonicNow() - checkedAtMs >= intervalMs) check();
      else cancelCheck ??= timers.after(intervalMs, check);
    });
    const stopAwaiting = requests.awaitCommits();
    const cancelEnd = timers.after(request.waitMs, () => check(true));
    check(request.waitMs === 0);
  });
}

function checkConsumer(
  sources: JournalSources,
  { name, stream, prefix, next, history }: Request['consumers'][number],
  from: number,
): Result['consumers'][number] {
  const journal = getJournalState(sources.state);
  const { lastSeq } = journal;
  const stored = journal.consumers.get(name);
  const isSame = stored?.next === next && stored.stream === stream && stored.prefix === prefix;
  const changed = !isSame || (history !== undefined && history !== currentHistory(journal));
  if (changed || from > lastSeq) return { from, ready: false, changed };
  // An entry can be appended and removed between two checks.
  const ready =
    maySelectAny(sources, { stream, prefix, firstSeq: from, lastSeq }) ||
    isOvertakenHere(sources, { name, stream, prefix, next: from });
  return { from: ready ? from : lastSeq + 1, ready, changed };
}
