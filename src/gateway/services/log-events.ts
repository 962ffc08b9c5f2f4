import { pipeline, type Readable, Transform } from 'node:stream';
import { pingMs } from '../http/sse.ts';

/**
 * Converts log lines to server-sent events. Unlike plain text, this format has room for the
 * keep-alive comments that stop a proxy from closing an idle stream.
 */
export function toLogEvents(text: Readable, keepAliveMs = pingMs): Readable {
  let partial = '';
  const events = new Transform({
    decodeStrings: false,
    transform(chunk: string, _, done) {
      const lines = `${partial}${chunk}`.split('\n');
      partial = lines.pop() ?? '';
      done(null, lines.map(line => `event:log\ndata:${JSON.stringify({ line })}\n\n`).join(''));
    },
  });
  const timer = setInterval(() => {
    if (events.readableLength === 0 && !events.writableEnded) events.push(':\n\n');
  }, keepAliveMs);
  return pipeline(text.setEncoding('utf8'), events, () => clearInterval(timer));
}
