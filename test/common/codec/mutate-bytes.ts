import type { Random } from '../../../src/simulation/core/random.ts';

const boundaryBytes = [
  0, 1, 0x1f, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc1, 0xe0, 0xed, 0xf0, 0xf4, 0xf5, 0xff,
] as const;
const jsonBytes = Buffer.from('[]{}",:\\ \n-+.0eEu1');

/**
 * Multiplies the number of seeds per fuzz test. Use `FUZZ_SCALE=100 npx ava FILE` for a longer run.
 */
const scale = Number(process.env['FUZZ_SCALE'] ?? 1);

/** Runs `check` for the seeds from 1 to `count`, and names the seed that fails. */
export function forEachSeed(count: number, check: (seed: number) => void): void {
  for (let seed = 1; seed <= count * scale; seed += 1) {
    try {
      check(seed);
    } catch (error) {
      if (error instanceof Error) error.message = `seed ${seed}: ${error.message}`;
      throw error;
    }
  }
}

/** A copy with one to three bytes or ranges replaced, inserted, removed or repeated. */
export function mutateBytes(original: Uint8Array, random: Random): Buffer {
  const bytes = [...original];
  for (let edits = 1 + random.below(3); edits > 0; edits -= 1) {
    const offset = random.below(bytes.length + 1);
    const inserted = random.pick<number[]>([
      [],
      [random.below(256)],
      [random.pick(boundaryBytes)],
      [jsonBytes[random.below(jsonBytes.length)] ?? 0],
      bytes.slice(Math.max(0, offset - random.below(9)), offset),
    ]);
    bytes.splice(offset, random.chance(0.05) ? bytes.length : random.pick([0, 1, 1]), ...inserted);
  }
  return Buffer.from(bytes);
}
