import test from 'ava';
import { LocalServers } from '../../../src/cli/run/local-servers.ts';
import { until } from '../../fixtures/until.ts';

test('LocalServers logs the error and schedules a restart when a server process cannot be spawned', async t => {
  const { execPath } = process;
  t.teardown(() => {
    process.execPath = execPath;
  });
  process.execPath = '/nowhere/node';
  const logged: string[] = [];
  const servers = new LocalServers({
    config: 'cluster.json',
    dataDir: undefined,
    logFormat: 'text',
    log: (_, text) => logged.push(text),
    onAllExited: () => t.fail('expected a restart to be scheduled'),
  });
  servers.setDesired(['n1']);
  await until('the failure is logged', () => logged.length > 0);
  await servers.stop();
  t.deepEqual(logged, [
    'n1 cannot be started (ENOENT): 0 of 1 servers running; restarting it in 3 s',
  ]);
});
