import test from 'ava';
import { SimulatedConnection } from '../../../src/simulation/clients/connection.ts';
import { EventQueue } from '../../../src/simulation/core/event-queue.ts';
import { Random } from '../../../src/simulation/core/random.ts';

test('a busy server reads in one turn all that a client has sent meanwhile', t => {
  const queue = new EventQueue();
  let [nowMs, busyUntilMs] = [0, 1000];
  const process = { now: () => Math.max(nowMs, busyUntilMs), onExit: () => undefined };
  const env = {
    queue,
    now: () => nowMs,
    options: { network: { delayMs: 10, jitterMs: 0 } },
    network: { canDial: () => true },
  };
  const route = { hops: [{ id: 'n0', process }], env, random: new Random(1), delayFactor: 1 };
  const connection = new SimulatedConnection(route as never, () => t.fail());
  const readAtMs: number[] = [];
  const send = () =>
    connection.sendToServer(() => {
      readAtMs.push(nowMs);
      busyUntilMs = nowMs + 1000;
    });
  for (const atMs of [0, 100, 200, 995]) queue.push(atMs, send);
  while (readAtMs.length < 4) {
    const event = queue.pop() ?? t.fail();
    nowMs = event.atMs;
    event.run();
  }
  t.deepEqual(readAtMs, [1000, 1000, 1000, 2000]);
});
