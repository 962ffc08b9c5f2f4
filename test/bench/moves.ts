import { freePorts } from '../fixtures/free-ports.ts';
import { PortProber } from '../fixtures/port-prober.ts';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { formatMedian, print } from './measure.ts';

/*
 * `npm run bench -- moves 20`: moves a service between servers while clients keep connecting to its
 * published port.
 */

export async function benchMoves(countText = '20'): Promise<void> {
  const scope = new TeardownScope();
  try {
    const fleet = await ServiceCluster.start(scope);
    const [port = 0] = await freePorts(1);
    await fleet.deploy('shop', createProcessUnit('web', { port }));
    let [instance] = await fleet.waitForHealthy(1);
    const probes = new PortProber(port);
    await until('a response on the published port', () => probes.lastResponse !== '');
    const beganAtMs = performance.now();
    const durationsMs: number[] = [];
    for (let move = 0; instance !== undefined && move < Number(countText); move += 1) {
      const movedAtMs = performance.now();
      instance = await fleet.move(instance);
      durationsMs.push(performance.now() - movedAtMs);
    }
    await probes.stop();
    const seconds = (performance.now() - beganAtMs) / 1000;
    const count = probes.latenciesMs.length + probes.failures.length;
    print(
      'moves',
      `${durationsMs.length}, each ${formatMedian(durationsMs, 0)} ms until the old instance is removed`,
    );
    print('connections', `${count}, ${(count / seconds).toFixed(0)} per second`);
    print('failed', `${probes.failures.length} ${[...new Set(probes.failures)].join('; ')}`);
    print('latency from connect to response', `${formatMedian(probes.latenciesMs, 1)} ms`);
  } finally {
    await scope.end();
  }
}
