import { cheapWriteMaxBytes } from '../../../machines/runtime/quota/write-cost.ts';

/** With fewer waiting bodies, none is refused for its deadline, so that the estimate can recover. */
const backlogMinWrites = 16;
/** The weight of one write in the moving average. */
const sampleWeight = 1 / 8;

/** The large bodies of the writes that wait in a gateway's bulk lane, and how fast they commit. */
export class BulkBacklog {
  #bytes = 0;
  #count = 0;
  /** A write's latency for each byte that was in the backlog when it joined. */
  #msPerByte = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** The expected latency of a large write that joins now. */
  get expectedLatencyMs(): number {
    return this.#count < backlogMinWrites ? 0 : this.#bytes * this.#msPerByte;
  }

  /** Adds a write. Call the result once when it ends, with its latency if it succeeded. */
  add(bytes: number): (latencyMs?: number) => void {
    if (bytes <= cheapWriteMaxBytes) return () => undefined;
    this.#bytes += bytes;
    this.#count += 1;
    const [bytesAhead, isMeasured] = [this.#bytes, this.#count >= backlogMinWrites / 2];
    return latencyMs => {
      this.#bytes -= bytes;
      this.#count -= 1;
      if (latencyMs === undefined || !isMeasured) return;
      this.#msPerByte += sampleWeight * (latencyMs / bytesAhead - this.#msPerByte);
    };
  }
}
