import { processSlices } from '../../../common/platform/slice-queue.ts';

/** A message whose handling takes longer than this makes the next one wait for a turn. */
export const inlineMaxMs = 3;

/** Reads the next message of a stream only when the stream has its turn. Nothing else may pause it. */
export function waitToRead(stream: { pause(): void; resume(): void }, method: string): void {
  stream.pause();
  void processSlices.waitForTurn(method).then(() => stream.resume());
}
