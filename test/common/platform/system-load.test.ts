import test from 'ava';
import {
  parseCpuTimes,
  parseMemoryMille,
  toLoadLevel,
} from '../../../src/common/platform/system-load.ts';

test('CPU and memory usage are parsed from /proc and mapped to a load level from 1 to 10', t => {
  const stat = 'cpu  100 10 50 800 40 0 0 0 0 0\ncpu0 1 2 3 4 5 6 7 8 9 10\n';
  t.deepEqual(parseCpuTimes(stat), { busy: 160, totalTicks: 1000 });
  const memory = 'MemTotal:       1000 kB\nMemFree:  10 kB\nMemAvailable:    250 kB\n';
  t.is(parseMemoryMille(memory), 750);
  t.deepEqual([toLoadLevel(0, 0), toLoadLevel(500, 750), toLoadLevel(1000, 1000)], [1, 6, 10]);
});
