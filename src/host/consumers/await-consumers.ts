import { currentHistory } from '../../machines/journal/histories.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import type { HostContext } from '../core/host-context.ts';
import { getJournalState, type JournalSources } from '../journal/journal-reader.ts';
import { maySelectAny } from '../journal/journal-selection.ts';

type Request = QueryFields<'journal.awaitConsumers'>;
type Result = QueryResult<'journal.awaitConsumers'>;

/** Checks of several consumers are this far apart, so that their cost does not grow with the writes. */
const checkIntervalMs = 25;

/** Serves `journal.awaitConsumers` from the tables in memory. */
export async function awaitConsumers(
  { requests, timers }: Pick<HostContext, 'requests' | 'timers'>,
  sources: JournalSources,
  request: Request,
): Promise<Result> {
  let consumers: Result['consumers'] = [];
  let isOver = request.waitMs === 0;
  let wake: (() => void) | undefined;
  const unsubscribe = requests.onAdvance(() => wake?.());
  const cancelTimer = timers.after(request.waitMs, () => {
    isOver = true;
    wake?.();
  });
  try {
    for (;;) {
      consumers = request.consumers.map((consumer, index) =>
        checkConsumer(sources, consumer, (consumers[index] ?? consumer).from),
      );
      if (isOver || consumers.some(({ ready, changed }) => ready || changed)) return { consumers };
      await new Promise<void>(resolve => {
        wake = resolve;
      });
      if (consumers.length > 1 && !isOver)
        await new Promise<void>(resolve => timers.after(checkIntervalMs, resolve));
    }
  } finally {
    unsubscribe();
    cancelTimer();
  }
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
  const ready = maySelectAny(sources, { stream, prefix, firstSeq: from, lastSeq });
  return { from: ready ? from : lastSeq + 1, ready, changed };
}
