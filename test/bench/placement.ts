import { captureState } from '../../src/machines/runtime/snapshot-records.ts';
import { ServicesOnLog } from '../fixtures/services-on-log.ts';
import { cpuOf, measured, print, told } from './measured.ts';

/* Measures the CPU cost of placing one more service instance when many already exist. */

export function measureServices(count: number): void {
  const log = new ServicesOnLog();
  log.hear(['n0', 'n1', 'n2']);
  const deployUs = cpuOf(() => log.deploy(count));
  log.report('healthy');
  print(`place ${count} instances at once, ms of CPU`, (deployUs / 1000).toFixed(0));
  const bytes = [...captureState(log.state)].reduce((sum, { length }) => sum + length, 0);
  print('snapshot size, MiB', (bytes / 1024 / 1024).toFixed(1));
  let turn = 0;
  // Repeat within a round, as a real server would: code runs slowly right after a forced GC.
  const perRound = 20;
  const { one, report } = measured(() => {
    const costs = { one: 0, report: 0 };
    for (const end = turn + perRound; turn < end; turn += 1) {
      const name = `one-${turn}`;
      costs.one += cpuOf(() => log.deploy(1, name)) / 1000 / perRound;
      costs.report += cpuOf(() => log.report('healthy', '', name)) / 1000 / perRound;
    }
    return costs;
  });
  print('place one more instance, ms of CPU', told(one));
  print('apply a health report, ms of CPU', told(report));
}
