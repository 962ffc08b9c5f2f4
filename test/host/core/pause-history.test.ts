import test from 'ava';
import { ScriptedCluster } from '../time/scripted-cluster.ts';

test('repeated pauses of a writing leader are reported as pauses for a minute', async t => {
  const cluster = await ScriptedCluster.start();
  const { conditions } = cluster.process.host;
  const listCodes = (): string[] => conditions.list().map(({ code }) => code);
  for (let count = 0; count < 3; count += 1) {
    t.deepEqual(listCodes(), []);
    cluster.send();
    cluster.stall(650);
    await cluster.wait(2000);
  }
  t.deepEqual(listCodes(), ['processPaused']);
  await cluster.wait(60_000);
  t.deepEqual(listCodes(), []);
});
