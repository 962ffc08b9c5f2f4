import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

type Details = { leader: string; leaders: { transfer: string | null }[] };

const slowWrites = ['--import', new URL('../fixtures/slow-writes.js', import.meta.url).href];

/** Waits for a leader that a transfer with this description has chosen, and returns it. */
function waitForTransfer(cluster: TestCluster, description: RegExp): Promise<string> {
  const findLeader = async () => {
    await wait(300);
    const { body } = await cluster.get<Details>('/v1/cluster?details=true');
    return description.test(body.leaders.at(-1)?.transfer ?? '') && (body.leader || undefined);
  };
  return until(`the transfer ${description}`, findLeader, 90_000);
}

for (const [name, options] of [
  ['an open', {}],
  ['a secured', { security: 'require' }],
] as const) {
  test(`the preferred server of ${name} cluster leads, returns after a crash, and hands over when its disk is slow`, async t => {
    const cluster = await TestCluster.start(t, options);
    const preferred = (await cluster.leader()) === 'n2' ? 'n1' : 'n2';
    const writers = new Writers(cluster, 1, () => wait(100));
    cluster.priorities.set(preferred, 2);
    cluster.writeConfigFiles(preferred);
    t.is(await waitForTransfer(cluster, /higher priority/), preferred);
    const diagnostics = await cluster.send('GET', '/v1/diagnostics');
    t.regex(diagnostics.body, new RegExp(`nodes.${preferred}.priority differs`));

    await cluster.kill(preferred);
    await waitForTransfer(cluster, /^$/);
    cluster.startServer(preferred, slowWrites);
    t.is(await waitForTransfer(cluster, /higher priority/), preferred);

    cluster.signal(preferred, 'SIGUSR2');
    t.not(await waitForTransfer(cluster, /clearly slower/), preferred);
    t.regex(cluster.output(preferred), /transferring the leadership to n\d: .* clearly slower/);
    await writers.stop();
    await writers.check(t);
  });
}
