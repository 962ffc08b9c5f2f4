import { captureState } from '../../src/machines/runtime/encoding/snapshot-records.ts';
import { ServicesHarness } from '../fixtures/services-harness.ts';
import { formatMedian, measureCpuUs, measureRounds, print } from './measure.ts';

/* Measures the CPU cost of placing one more service instance when many already exist. */

export function measureServices(count: number): void {
  const log = new ServicesHarness();
  log.renewNodes(['n0', 'n1', 'n2']);
  const deployUs = measureCpuUs(() => log.deploy(count));
  log.report('healthy');
  print(`place ${count} instances at once, ms of CPU`, (deployUs / 1000).toFixed(0));
  const bytes = [...captureState(log.state)].reduce((sum, { length }) => sum + length, 0);
  print('snapshot size, MiB', (bytes / 1024 / 1024).toFixed(1));
  let serviceIndex = 0;
  // Place several instances per measurement round, because code runs unrealistically slowly right
  // after the forced GC that starts each round.
  const perRound = 20;
  const { one: placement, report } = measureRounds(() => {
    const costs = { one: 0, report: 0 };
    for (const end = serviceIndex + perRound; serviceIndex < end; serviceIndex += 1) {
      const name = `one-${serviceIndex}`;
      costs.one += measureCpuUs(() => log.deploy(1, name)) / 1000 / perRound;
      costs.report += measureCpuUs(() => log.report('healthy', '', name)) / 1000 / perRound;
    }
    return costs;
  });
  print('place one more instance, ms of CPU', formatMedian(placement));
  print('apply a health report, ms of CPU', formatMedian(report));
}
