import { Writable } from 'node:stream';
import { SseResponse } from '../../../src/gateway/http/sse-response.ts';
import { TestBudget } from '../../common/memory/test-budget.ts';

/* Checks an event stream with a stalled client. Shared by the unit tests and the mutants. */

/** A response whose client never reads. A write after `end` destroys it. */
class StalledResponse extends Writable {
  constructor() {
    super({ highWaterMark: 10 });
  }

  override _write(): void {}
}

/** Checks the backlog and `end` handling for a stalled client. Returns the first failure. */
export function checkSseResponse(): string | undefined {
  const response = new StalledResponse();
  const holder = new TestBudget().open('client');
  // A Writable has every member of ServerResponse that the stream uses.
  const reader = new SseResponse(response as never, 5, holder);
  reader.write('a'.repeat(100));
  reader.write('b'.repeat(100));
  if (holder.bytes !== 200) return `the backlog is ${holder.bytes} bytes, not 200`;
  reader.end('lagging', 'too slow');
  if (response.destroyed) return 'the stream closed before the client could read the end event';
  reader.write(':\n\n');
  reader.end('again', 'by another timer');
  reader.write('late');
  const isOpen = !response.destroyed;
  response.destroy();
  return isOpen ? undefined : 'data was written after the end event';
}
