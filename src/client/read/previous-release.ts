import { ClusterError } from '../../common/errors/cluster-error.ts';
import { isFiltered } from '../../common/journal-filter.ts';
import { isHole } from '../../formats/journal-batch.ts';
import { findGap } from '../../formats/journal-gap.ts';
import { writeItems } from '../../formats/journal-json.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import type { InternalReadOptions, QuerySender, Read } from './query.ts';

type OldRead = Read<'journal.selectStreams' | 'journal.continueStream'>;

/** Reads a page from a server of the previous release, which sends a record for each entry. */
export async function readFromPreviousRelease(
  sender: QuerySender,
  query: QueryFields<'journal.read'>,
  options: InternalReadOptions,
  timeoutMs: number,
): Promise<Read<'journal.read'>> {
  const { stream, from, limit, continuesStream, isDescending } = query;
  const { answer, view } = await (continuesStream && stream !== undefined
    ? sender.query('journal.continueStream', { ...query, stream }, options, timeoutMs)
    : sender.query('journal.selectStreams', query, options, timeoutMs));
  const { entries, next, restored } = answer;
  const isWithheld = options.withheldPageBytes && entries.length === 0 && next !== undefined;
  const isConsecutive = !isDescending && !isFiltered(query) && limit > 0;
  const missingSeq = isConsecutive && !isWithheld && !restored ? findGap(answer, from) : undefined;
  if (missingSeq !== undefined)
    throw new ClusterError('unreadable', `${view.server} is missing journal entry ${missingSeq}`);
  const json = writeItems(entries.filter(entry => !isHole(entry)));
  const loss = findLoss(query, answer);
  const unknown = { asOf: 0, beganAfter: undefined, truncatedStream: undefined, lost: undefined };
  return { view, answer: { ...answer, ...unknown, json, loss } };
}

/** Such a server knows only the losses of a continued stream, and those of the whole journal. */
function findLoss(
  { stream, from, continuesStream, allowTruncated, isDescending }: QueryFields<'journal.read'>,
  answer: OldRead['answer'],
): QueryResult<'journal.read'>['loss'] {
  if ('loss' in answer && answer.loss !== undefined) {
    const detail = `cannot continue the stream "${stream}" after entry ${from - 1}: ${answer.loss}`;
    return { oldest: undefined, detail, options: [] };
  }
  const { firstKept: oldest, entries } = answer;
  if (continuesStream || allowTruncated || isDescending) return undefined;
  if (from >= oldest || entries[0]?.seq === from) return undefined;
  const detail = `retention has dropped journal entry ${from}; the oldest entry is ${oldest}`;
  return { oldest, detail, options: ['allowTruncated'] };
}
