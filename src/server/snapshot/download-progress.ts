import { formatBytes } from '../../common/format-bytes.ts';
import { formatDuration } from '../../common/format-duration.ts';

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
    if (bytes >= totalBytes) return formatBytes(bytes);
    const amount = `${formatBytes(bytes)} of ${formatBytes(totalBytes)}`;
    if (bytes === this.#resumedBytes) return amount;
    const msPerByte = (atMs - this.#startedAtMs) / (bytes - this.#resumedBytes);
    return `${amount}, about ${formatDuration((totalBytes - bytes) * msPerByte)} left`;
  }
}
