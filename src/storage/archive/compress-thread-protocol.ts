/* The messages between `compression.ts` and `compress-thread.ts`. */

/** Several buffers in one, which a message transfers without another copy. */
export type Bundle = { readonly bytes: ArrayBuffer; readonly sizes: readonly number[] };

export function pack(buffers: readonly Buffer[]): Bundle {
  const sizes = buffers.map(({ length }) => length);
  const joined = Buffer.allocUnsafeSlow(sizes.reduce((sum, size) => sum + size, 0));
  let offset = 0;
  for (const buffer of buffers) offset += buffer.copy(joined, offset);
  return { bytes: joined.buffer, sizes };
}

export function unpack({ bytes, sizes }: Bundle): Buffer[] {
  let end = 0;
  return sizes.map(size => {
    end += size;
    return Buffer.from(bytes, end - size, size);
  });
}
