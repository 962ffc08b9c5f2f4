import type { ServerResponse } from 'node:http';
import type { BufferHolder, BufferOwner } from '../../common/memory/buffer-holder.ts';
import { Outbox } from '../../common/memory/outbox.ts';
import { system } from '../../common/platform/system.ts';
import type { WatchReader } from '../watch/shared-watch.ts';

/** How long a slow client has to read the `end` event before it is disconnected. */
const closeGraceMs = 5000;

/** The subset of ServerResponse that an event stream uses. */
type Response = Pick<ServerResponse, 'destroyed' | 'write' | 'end' | 'destroy' | 'once' | 'on'>;

/**
 * The server-sent event stream of one watch client. Writes after `end` are ignored: a stalled
 * client keeps the response open for a while, and writing to an ended stream is an error.
 */
export class SseResponse implements WatchReader {
  seen: number;
  readonly owner: BufferOwner;
  readonly #response: Response;
  readonly #outbox: Outbox;
  #isEnded = false;

  constructor(response: Response, seen: number, holder: BufferHolder) {
    this.seen = seen;
    this.owner = holder.owner;
    this.#response = response;
    this.#outbox = new Outbox(response, holder);
    // Disconnects are handled through the `close` event.
    response.on('error', () => undefined);
  }

  get isFull(): boolean {
    return this.#outbox.isFull;
  }

  write(bytes: Buffer | string): void {
    if (!this.#isEnded) this.#outbox.write(typeof bytes === 'string' ? Buffer.from(bytes) : bytes);
  }

  end(code: string, detail: string, extra: object = {}): void {
    const response = this.#response;
    if (this.#isEnded) return;
    this.write(formatEndEvent(code, detail, extra));
    this.#isEnded = true;
    this.#outbox.end(() => response.end());
    const timer = system.setTimeout(() => response.destroy(), closeGraceMs);
    response.once('close', () => system.clearTimeout(timer));
  }

  onceDrained(run: () => void): void {
    this.#outbox.onceDrained(run);
  }
}

/** Formats the last event of a stream that ends with an error. */
export const formatEndEvent = (code: string, detail: string, extra: object = {}): string =>
  `event:end\ndata:${JSON.stringify({ code, detail, ...extra })}\n\n`;
