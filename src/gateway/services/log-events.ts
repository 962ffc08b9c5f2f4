import { finished, type Readable, Transform } from 'node:stream';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { formatEndEvent } from '../http/sse-response.ts';
import { pingIntervalMs } from '../http/stream-keep-alive.ts';

/**
 * Converts log lines to server-sent events. Unlike plain text, this format has room for the
 * keep-alive comments that stop a proxy from closing an idle stream, and for an `end` event
 * when the caller loses access.
 */
export function toLogEvents(text: Readable, keepAliveMs = pingIntervalMs): Readable {
  let partialLine = '';
  let endEvent: string | undefined;
  const events = new Transform({
    decodeStrings: false,
    transform(chunk: string, _, done) {
      const lines = `${partialLine}${chunk}`.split('\n');
      partialLine = lines.pop() ?? '';
      done(null, lines.map(line => `event:log\ndata:${JSON.stringify({ line })}\n\n`).join(''));
    },
    flush: done => done(null, endEvent),
  });
  const timer = setInterval(() => {
    if (events.readableLength === 0 && !events.writableEnded) events.push(':\n\n');
  }, keepAliveMs);
  finished(text, { writable: false }, error => {
    clearInterval(timer);
    if (error instanceof ClusterError) {
      endEvent = formatEndEvent(error.code, error.message);
      events.end();
    } else if (error) events.destroy(error);
  });
  finished(events, () => text.destroy());
  return text.setEncoding('utf8').pipe(events);
}
