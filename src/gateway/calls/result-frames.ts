import { ResultsEncoder } from '../../api/core/call-frames.ts';
import { system } from '../../common/platform/system.ts';

/** A frame leaves once it has this length, so that the client can start to parse. */
const frameLength = 64 * 1024;

/** Joins the results of one iteration of the event loop. The last of all open calls waits for none. */
export class ResultFrames {
  readonly #send: (results: ResultsEncoder, count: number) => void;
  #encoder: ResultsEncoder | undefined;
  #count = 0;
  #openCount = 0;

  constructor(send: (results: ResultsEncoder, count: number) => void) {
    this.#send = send;
  }

  /** Announces a result. */
  expect(): void {
    this.#openCount += 1;
  }

  add(id: number, status: number, json: string | Buffer): void {
    this.#encoder ??= new ResultsEncoder();
    this.#encoder.add(id, status, json);
    this.#count += 1;
    this.#openCount -= 1;
    if (this.#openCount === 0 || this.#encoder.length >= frameLength) this.#flush();
    else if (this.#count === 1) system.setImmediate(this.#flush);
  }

  readonly #flush = (): void => {
    const [encoder, count] = [this.#encoder, this.#count];
    this.#encoder = undefined;
    this.#count = 0;
    if (encoder !== undefined) this.#send(encoder, count);
  };
}
