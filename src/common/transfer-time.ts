import { mebibyte } from './types.ts';

/** 4 Mbit/s. */
const slowLinkBytesPerMs = 500;

/** Returns the extra time that a large write may need on a slow link to the leader. */
export const getTransferAllowanceMs = (sizeBytes: number): number =>
  Math.ceil(Math.max(0, sizeBytes - mebibyte) / slowLinkBytesPerMs);
