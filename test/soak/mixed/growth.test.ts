import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import test from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import { testOnPosix } from '../../fixtures/prerequisites.ts';
import { lowerQuartile, measureGrowth } from './growth.ts';
import { parseLiveBytes } from './resources.ts';

const isFlat = (sample: (index: number) => number, length = 90): boolean =>
  measureGrowth(
    Array.from({ length }, (_, index) => sample(index)),
    lowerQuartile,
  ).isFlat;

test('a series may grow by 10% from its middle third to its last', t => {
  t.deepEqual(measureGrowth([1, 100, 110]), { early: 100, late: 110, isFlat: true });
  t.false(measureGrowth([200, 100, 111]).isFlat);
});

test('a series with steps may rise by one step', t => {
  t.true(measureGrowth([1, 1, 2], undefined, 1).isFlat);
  t.false(measureGrowth([1, 1, 3], undefined, 1).isFlat);
});

test('a warm-up and bursts are flat, but a leak beneath bursts is not', t => {
  t.true(isFlat(index => Math.min(index, 30)));
  t.true(isFlat(index => (index >= 60 && index % 3 > 0 ? 500 : 100)));
  t.false(isFlat(index => (index % 3 > 0 ? 500 : 100 + index / 2)));
});

test('a series that is too short to compare is not flat', t => {
  for (const length of [0, 1, 2]) t.false(isFlat(() => 100, length));
});

testOnPosix('SIGURG')(
  'the memory probe counts reachable objects and buffers, and no garbage',
  async t => {
    const program = `
    const allocate = () => [Buffer.alloc(2 ** 25), new Array(2 ** 22).fill(0.5)];
    globalThis.kept = allocate();
    allocate();
    process.stdin.resume();
    process.kill(process.pid, 'SIGURG');`;
    const probe = new URL('memory-probe.js', import.meta.url).href;
    const child = spawn(process.execPath, ['--import', probe, '--eval', program]);
    t.teardown(() => void child.kill());
    const { value = '' } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
    const liveMiB = Number(parseLiveBytes(value)) / mebibyte;
    t.true(liveMiB > 64 && liveMiB < 96, value);
  },
);
