import test from 'ava';
import { LocalServers } from '../../../src/cli/run/local-servers.ts';
import { until } from '../../fixtures/until.ts';

test('LocalServers logs a spawn failure and schedules a restart', async t => {
  const { execPath } = process;
  t.teardown(() => {
    process.execPath = execPath;
  });
  process.execPath = '/nowhere/node';
  const said: string[] = [];
  const servers = new LocalServers({
    config: 'cluster.json',
    dataDir: undefined,
    logFormat: 'text',
    say: (_, text) => said.push(text),
    onNoneLeft: () => t.fail('expected a restart to be scheduled'),
  });
  servers.want(['n1']);
  await until('the failure is logged', () => said.length > 0);
  await servers.stop();
  t.deepEqual(said, [
    'n1 cannot be started (ENOENT): 0 of 1 servers running; restarting it in 3 s',
  ]);
});
