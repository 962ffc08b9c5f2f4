import { captureState } from '../../src/machines/runtime/snapshot-records.ts';
import { ServicesOnLog } from '../fixtures/services-on-log.ts';
import { cpuOf, measured, print, told } from './measured.ts';

/* What it costs a server to decide where one more service goes, beside very many. */

export function measureServices(count: number): void {
  const log = new ServicesOnLog();
  log.hear(['n0', 'n1', 'n2']);
  const deployUs = cpuOf(() => log.deploy(count));
  log.report('healthy');
  print(`to place ${count} instances at once, ms of CPU`, (deployUs / 1000).toFixed(0));
  const bytes = [...captureState(log.state)].reduce((sum, { length }) => sum + length, 0);
  print('the state of a server with them, MiB', (bytes / 1024 / 1024).toFixed(1));
  let turn = 0;
  // As a server does it all the time: code that has just met with a collection is slow.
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
  print('to place one more, ms of CPU', told(one));
  print('to hear that it is well', told(report));
}
