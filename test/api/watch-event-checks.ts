import {
  createKeySerializer,
  encodeChanges,
  type KeyChange,
  sliceEventsAfter,
} from '../../src/api/watch-events.ts';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';

const through = 9;
/**
 * The revision of each test change. A repeated number is a revision with several changes, and a
 * skipped number is a revision that the watch does not match.
 */
const revisions = [2, 2, 3, 5, 5, 5, 9];
const changes = revisions.map(
  (revision, index): KeyChange => ({
    key: encodeUtf8(`k${index}`),
    revision,
    item: undefined,
    previous: undefined,
  }),
);

/**
 * Checks that resuming partway through a message delivers exactly the remaining events, and that no
 * event ID covers an undelivered change.
 */
export function checkWatchEvents(): string | undefined {
  const message = encodeChanges(
    changes,
    { before: 1, through },
    createKeySerializer({ withPrevious: false }),
  );
  for (let seen = 0; seen <= through + 1; seen += 1) {
    const events = [
      ...sliceEventsAfter(message, seen)
        .toString()
        .matchAll(/id:(\d+)\nevent:delete\ndata:.*"revision":(\d+)\}/g),
    ].map(([, id, revision]) => ({ id: Number(id), revision: Number(revision) }));
    const received = events.map(({ revision }) => revision);
    const expected = revisions.filter(revision => revision > seen);
    if (received.join() !== expected.join())
      return `after revision ${seen}: received ${received.join()}`;
    const prematureEvent = events.find(({ id }, index) =>
      received.slice(index + 1).some(later => later <= id),
    );
    if (prematureEvent !== undefined)
      return `ID ${prematureEvent.id} was sent before its revision was complete`;
    if (seen < through && events.at(-1)?.id !== through)
      return 'the last event ID is not the last revision';
  }
  return undefined;
}
