import test from 'ava';
import { correctCoordinatedOmission } from './http-load.ts';

test('correctCoordinatedOmission measures latency from the scheduled send time when a server stall delays requests', t => {
  // Two clients each send every 10 ms. The server stalls from 11 ms to 40 ms.
  const samples = [
    { beganAt: 0, took: 1000 },
    { beganAt: 5000, took: 1000 },
    { beganAt: 10_000, took: 30_000 },
    { beganAt: 15_000, took: 25_000 },
    { beganAt: 40_000, took: 1000 },
    { beganAt: 40_000, took: 1000 },
  ];
  const latenciesUs = correctCoordinatedOmission(samples, { clients: 2, perSecond: 200 });
  t.deepEqual(latenciesUs, [1000, 1000, 30_000, 25_000, 21_000, 16_000]);
});
