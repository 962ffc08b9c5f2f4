import { formatTimeSpan } from '../../common/clock-skew.ts';
import { mebibyte } from '../../common/types.ts';

const updateIntervalMs = 1000;

/**
 * Describes the progress of one download. The text changes only when data arrives, because
 * `member add` prints each new text and takes it for progress.
 */
export class DownloadProgress {
  readonly #startedAtMs: number;
  readonly #resumedBytes: number;
  readonly #totalBytes: number;
  #receivedBytes: number;
  #shown: { readonly bytes: number; readonly atMs: number };

  /** `totalBytes` is an estimate. */
  constructor(resumedBytes: number, totalBytes: number, nowMs: number) {
    this.#startedAtMs = nowMs;
    this.#resumedBytes = resumedBytes;
    this.#totalBytes = totalBytes;
    this.#receivedBytes = resumedBytes;
    this.#shown = { bytes: resumedBytes, atMs: nowMs };
  }

  add(bytes: number, nowMs: number): void {
    this.#receivedBytes += bytes;
    if (nowMs - this.#shown.atMs >= updateIntervalMs)
      this.#shown = { bytes: this.#receivedBytes, atMs: nowMs };
  }

  describe(): string {
    const { bytes, atMs } = this.#shown;
    const totalBytes = this.#totalBytes;
    if (bytes >= totalBytes) return `${toMebibytes(bytes)} MiB`;
    const amount = `${toMebibytes(bytes)} of ${toMebibytes(totalBytes)} MiB`;
    if (bytes === this.#resumedBytes) return amount;
    const msPerByte = (atMs - this.#startedAtMs) / (bytes - this.#resumedBytes);
    return `${amount}, about ${formatTimeSpan((totalBytes - bytes) * msPerByte)} left`;
  }
}

const toMebibytes = (bytes: number): string => (bytes / mebibyte).toFixed(1);
