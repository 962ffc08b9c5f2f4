import { FrameSplitter, frameTypes } from '../../exec/frames.ts';
import { LineSplitter } from '../../logs/line-writer.ts';

/**
 * Turns the engine's log stream into lines. A frame may hold several lines or part of one, and the
 * frames of stdout and stderr interleave. A container with a terminal sends no frames.
 */
export class LogFrameDecoder {
  readonly #hasFrames: boolean;
  readonly #stdout = new LineSplitter();
  readonly #stderr = new LineSplitter();
  #frames = new FrameSplitter();

  constructor({ hasTty }: { readonly hasTty?: boolean | undefined }) {
    this.#hasFrames = hasTty !== true;
  }

  push(chunk: Buffer): string[] {
    if (!this.#hasFrames) return this.#stdout.push(chunk);
    return [...this.#frames.push(chunk)].flatMap(({ type, payload }) =>
      (type === frameTypes.stdout ? this.#stdout : this.#stderr).push(payload),
    );
  }

  /** Discards the incomplete frame of a broken connection. Unfinished lines are kept. */
  restart(): void {
    this.#frames = new FrameSplitter();
  }

  /** Returns the unfinished lines, once the container has exited. */
  flush(): string[] {
    return [...this.#stdout.flush(), ...this.#stderr.flush()];
  }
}
