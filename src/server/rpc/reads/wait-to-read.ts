import { scheduler } from '../../../common/scheduling/scheduler.ts';

/** A message whose handling takes longer than this makes the next one wait for a turn. */
export const inlineMaxMs = 3;

/**
 * Reads the next message of a stream only when the stream has its turn. Nothing else may pause it.
 * If `findObstacle` returns a promise in that turn, the stream waits for it and for another turn.
 */
export function waitToRead(
  stream: { pause(): void; resume(): void },
  method: string,
  findObstacle?: () => Promise<void> | undefined,
): void {
  stream.pause();
  void scheduler.admit(method).then(() => {
    const obstacle = findObstacle?.();
    if (obstacle === undefined) stream.resume();
    else void obstacle.then(() => waitToRead(stream, method, findObstacle));
  });
}
