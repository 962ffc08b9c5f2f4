import type { BufferHolder } from './buffer-holder.ts';

/**
 * Counts the part of a request that has arrived. A declared length reserves nothing. If the budget
 * has no room, the source is paused until all `expectedBytes` are reserved.
 */
export function countUpload(
  holder: BufferHolder,
  source: { pause(): unknown; resume(): unknown },
  { receivedBytes, expectedBytes }: Readonly<Record<'receivedBytes' | 'expectedBytes', number>>,
): void {
  if (holder.isClosed) return;
  if (holder.isWaiting) return void source.pause();
  holder.setState('awaitsClient');
  if (receivedBytes <= holder.bytes || holder.tryAdd(receivedBytes - holder.bytes)) return;
  source.pause();
  void holder.waitFor(Math.max(receivedBytes, expectedBytes) - holder.bytes).then(hasRoom => {
    if (!hasRoom) return;
    holder.setState('awaitsClient');
    source.resume();
  });
}

/** Counts a complete request, which this process must now serve. */
export function finishUpload(holder: BufferHolder, bytes: number): void {
  holder.stopWaiting();
  holder.setState('busy');
  holder.setStage('request');
  holder.resize(bytes);
}
