import { bytesOf } from '../common/codec/byte-string.ts';
import { idOf } from '../machines/jobs/job.ts';
import { lockName } from '../machines/kv/reserved.ts';
import type { WatchChange } from '../machines/runtime/registry.ts';
import { itemBody, keyBody } from './kv/item-body.ts';

export type KeyChange = WatchChange<'keys'>;

/** What a watch has told at once, in the words of server-sent events: for all who watch. */
export type WatchMessage = {
  /** Everything up to here was told before it. */
  readonly before: number;
  /** Everything up to here is told with it. */
  readonly through: number;
  readonly bytes: Buffer;
  /** Where the events of each revision begin. */
  readonly starts: readonly { readonly revision: number; readonly at: number }[];
  /** Nothing has happened to these keys; the place has moved on. */
  readonly isProgress: boolean;
};

export const eventText = (name: string, id: number, data: object): string =>
  `id:${id}\nevent:${name}\ndata:${JSON.stringify(data)}\n\n`;

/** How a change is told: the name of its event, what that says, and the revision that made it. */
export type ChangeWords<Change = KeyChange> = (
  change: Change,
) => readonly [event: string, body: object, revision: number];

/** Keys that people read and write. */
export const keyWords =
  ({ withPrevious }: { readonly withPrevious: boolean }): ChangeWords =>
  ({ key, revision, item, previous }) => {
    const before = previous === undefined ? null : itemBody(previous);
    const prev = withPrevious ? { prev: before } : {};
    return item === undefined
      ? ['delete', { ...keyBody(key), ...prev, revision }, revision]
      : ['put', { ...itemBody(item), ...prev, revision }, revision];
  };

/** A lock, to those who want to know who holds it. */
export const lockWords: ChangeWords = ({ key, revision, item }) => {
  const lock = lockName(key);
  if (item?.value === undefined) return ['free', { lock, revision }, revision];
  const { value, token, lease } = item;
  const holder = bytesOf(value).toString();
  return ['held', { lock, holder, token, lease, revision }, revision];
};

/** A job that has come into another state, or is gone. */
export const jobWords: ChangeWords<WatchChange<'jobs'>> = job => {
  const { place: revision, queue, type, state = 'removed', attempt, worker = null, atMs } = job;
  const at = new Date(atMs).toISOString();
  return [state, { id: idOf(job), queue, type, attempt, worker, at, revision }, revision];
};

/** Put into words once, however many read them. */
export function messageOf<Change>(
  changes: readonly Change[],
  { before, through }: Pick<WatchMessage, 'before' | 'through'>,
  words: ChangeWords<Change>,
): WatchMessage {
  if (changes.length === 0) {
    // Lets a client that comes back skip what is not its own.
    const bytes = Buffer.from(progressText(through));
    return { before, through, bytes, starts: [{ revision: through, at: 0 }], isProgress: true };
  }
  const parts: Buffer[] = [];
  const starts: { revision: number; at: number }[] = [];
  let at = 0;
  let seen = before;
  const told = changes.map(words);
  for (const [place, [event, body, revision]] of told.entries()) {
    if (told[place - 1]?.[2] !== revision) starts.push({ revision, at });
    // Only whole revisions count as seen: a client that loses its stream within one gets it
    // again, and so every change but the last of a revision has the id of the one before.
    if (told[place + 1]?.[2] !== revision) seen = revision;
    const part = Buffer.from(eventText(event, seen, body));
    parts.push(part);
    at += part.length;
  }
  return { before, through, bytes: Buffer.concat(parts), starts, isProgress: false };
}

/** Everything up to there has been told. */
export const progressText = (through: number): string =>
  eventText('progress', through, { through });

/** The part that is news to whoever has seen everything up to `seen`. */
export function newsIn({ before, through, bytes, starts }: WatchMessage, seen: number): Buffer {
  if (seen <= before) return bytes;
  const first = starts.find(({ revision }) => revision > seen);
  return first === undefined || seen >= through ? Buffer.alloc(0) : bytes.subarray(first.at);
}
