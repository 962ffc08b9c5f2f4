/*
 * A thread that reads many small ranges in one trip. A read from the page cache costs a quarter of an
 * asynchronous one here. The thread leaves the rest of a request to its caller after an error, or
 * when the data comes from the disk, which serves several reads at once faster.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import { readOpenFilesMax } from '../../common/platform/descriptors.ts';
import { serveRequests } from '../../common/platform/thread.ts';
import {
  keepOpenMs,
  type ReadReply,
  type ReadRequest,
  type ReleaseRequest,
} from './read-thread-protocol.ts';

/** A read that takes longer has waited for the disk, or for a core. */
const slowReadMs = 0.25;
const slowReadsMax = 4;
/** Three eighths of the descriptors that `DescriptorBudget` keeps from clients, or less. */
const openFilesMax = Math.min(768, readOpenFilesMax() / 24);

const descriptors = new Map<string, number>();

setInterval(() => release(undefined), keepOpenMs);

serveRequests(
  (request: ReadRequest | ReleaseRequest) =>
    'released' in request ? void release(request.released) : readRanges(request),
  reply => (reply === undefined ? [] : [reply.bytes]),
);

function readRanges({ paths, ranges, totalBytes }: ReadRequest): ReadReply {
  const bytes = Buffer.allocUnsafeSlow(totalBytes);
  let [count, end, slowCount, startMs] = [0, 0, 0, performance.now()];
  for (let at = 0; at < ranges.length && slowCount < slowReadsMax; at += 3) {
    const sizeBytes = ranges[at + 2] ?? 0;
    if (!tryRead(paths[ranges[at] ?? 0] ?? '', bytes, end, sizeBytes, ranges[at + 1] ?? 0)) break;
    end += sizeBytes;
    count += 1;
    const endMs = performance.now();
    if (endMs - startMs > slowReadMs) slowCount += 1;
    startMs = endMs;
  }
  return { bytes: bytes.buffer, count };
}

function tryRead(path: string, bytes: Buffer, start: number, size: number, from: number): boolean {
  try {
    return readSync(descriptors.get(path) ?? open(path), bytes, start, size, from) === size;
  } catch {
    return false;
  } finally {
    // Evicting an older file would leave no hit for streams that visit all files in order.
    if (descriptors.size > openFilesMax) release(path);
  }
}

function open(path: string): number {
  const descriptor = openSync(path, 'r');
  descriptors.set(path, descriptor);
  return descriptor;
}

function release(path: string | undefined): void {
  for (const released of path === undefined ? descriptors.keys() : [path]) {
    const descriptor = descriptors.get(released);
    descriptors.delete(released);
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
