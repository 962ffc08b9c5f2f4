/* The messages between `read-thread-client.ts` and `read-thread.ts`. */

/** An open file keeps its disk space after an operator deletes it, so none stays open for long. */
export const keepOpenMs = 5000;

/** Each range has three numbers: its index in `paths`, its offset and its size. */
export type ReadRequest = {
  readonly paths: readonly string[];
  readonly ranges: Float64Array;
  readonly totalBytes: number;
};

/** Closes one file, or all. */
export type ReleaseRequest = { readonly released: string | undefined };

/** `bytes` holds the first `count` ranges. */
export type ReadReply = { readonly bytes: ArrayBuffer; readonly count: number };
