import type { JournalPage } from '../../client/read/journal-page.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { cacheLast } from '../../common/collections/cache-last.ts';

/* The JSON is built by concatenation, so entries keep their exact bytes, including large numbers. */

const formatTime = cacheLast((wallMs: number) => `,"time":"${new Date(wallMs).toISOString()}"`);

/** `data` is the last member, so a reader can take it without parsing it. */
export function serializeEntry({
  seq,
  term,
  wallMs,
  stream,
  groupSize,
  data,
}: JournalPage['entries'][number]): string {
  const timeMember = wallMs === undefined ? '' : formatTime(wallMs);
  const streamMember = stream === undefined ? '' : `,"stream":${JSON.stringify(stream)}`;
  const json = decodeUtf8Bytes(data);
  const content =
    groupSize === undefined ? `"data":${json}` : `"count":${groupSize},"data":[${json}]`;
  return `{"seq":${seq},"term":${term}${timeMember}${streamMember},${content}}`;
}

/** In JSON, a line break can only be whitespace between tokens. */
export const serializeEntryLine = (entry: JournalPage['entries'][number]): string =>
  serializeEntry(entry).replaceAll(/[\r\n]/g, ' ');

export function serializePage(page: JournalPage, hasView: boolean): string {
  const {
    entries,
    next = null,
    lastSeq,
    firstKept,
    history,
    server,
    appliedIndex,
    knownCommitIndex,
  } = page;
  const behind = Math.max(0, knownCommitIndex - appliedIndex);
  const view = hasView
    ? { server, applied: appliedIndex, known_commit: knownCommitIndex, behind }
    : undefined;
  const rest = JSON.stringify({
    next,
    last: lastSeq,
    first_kept: firstKept,
    truncated: page.isTruncated || undefined,
    history,
    view,
  });
  return `{"entries":[${entries.map(serializeEntry).join(',')}],${rest.slice(1)}`;
}
