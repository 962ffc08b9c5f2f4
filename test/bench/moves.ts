import { Fleet, unitOf } from '../fixtures/fleet.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { Owner } from '../fixtures/owner.ts';
import { until } from '../fixtures/until.ts';
import { Visitors } from '../fixtures/visitors.ts';
import { print, told } from './measured.ts';

/*
 * `npm run bench -- moves 20`: moves a service between servers while clients keep connecting to its
 * published port.
 */

export async function benchMoves(countText = '20'): Promise<void> {
  const owner = new Owner();
  try {
    const fleet = await Fleet.start(owner);
    const [port = 0] = await freePorts(1);
    await fleet.deploy('shop', unitOf('web', { port }));
    let [one] = await fleet.areWell(1);
    const visitors = new Visitors(port);
    await until('a response on the published port', () => visitors.last !== '');
    const beganAtMs = performance.now();
    const tookMs: number[] = [];
    for (let move = 0; one !== undefined && move < Number(countText); move += 1) {
      const movedAtMs = performance.now();
      one = await fleet.move(one);
      tookMs.push(performance.now() - movedAtMs);
    }
    await visitors.leave();
    const seconds = (performance.now() - beganAtMs) / 1000;
    const count = visitors.tookMs.length + visitors.failures.length;
    print(
      'moves',
      `${tookMs.length}, each ${told(tookMs, 0)} ms until the old instance is removed`,
    );
    print('connections', `${count}, ${(count / seconds).toFixed(0)} per second`);
    print('failed', `${visitors.failures.length} ${[...new Set(visitors.failures)].join('; ')}`);
    print('latency from connect to response', `${told(visitors.tookMs, 1)} ms`);
  } finally {
    await owner.end();
  }
}
