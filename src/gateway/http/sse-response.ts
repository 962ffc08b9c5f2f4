import type { ServerResponse } from 'node:http';
import type { WatchReader } from '../watch/shared-watch.ts';

/** How long a slow client has to read the `end` event before it is disconnected. */
const closeGraceMs = 5000;

/** The subset of ServerResponse that an event stream uses. */
type Response = Pick<
  ServerResponse,
  'writableEnded' | 'writableLength' | 'write' | 'end' | 'destroy' | 'once' | 'on'
>;

/**
 * The server-sent event stream of one watch client. Writes after `end` are ignored: a stalled
 * client keeps the response open for a while, and writing to an ended stream is an error.
 */
export class SseResponse implements WatchReader {
  seen: number;
  readonly #response: Response;

  constructor(response: Response, seen: number) {
    this.seen = seen;
    this.#response = response;
    // Disconnects are handled through the `close` event.
    response.on('error', () => undefined);
  }

  get backlogBytes(): number {
    return this.#response.writableLength;
  }

  write(bytes: Buffer | string): void {
    if (!this.#response.writableEnded) this.#response.write(bytes);
  }

  /** Sends a comment to keep an idle stream alive. */
  ping(): void {
    this.write(':\n\n');
  }

  end(code: string, detail: string, extra: object = {}): void {
    const response = this.#response;
    if (response.writableEnded) return;
    response.end(formatEndEvent(code, detail, extra));
    const timer = setTimeout(() => response.destroy(), closeGraceMs);
    response.once('close', () => clearTimeout(timer));
  }

  onceDrained(run: () => void): void {
    this.#response.once('drain', run);
  }
}

/** Formats the last event of a stream that ends with an error. */
export const formatEndEvent = (code: string, detail: string, extra: object = {}): string =>
  `event:end\ndata:${JSON.stringify({ code, detail, ...extra })}\n\n`;
