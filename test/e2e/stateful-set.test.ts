import test, { type ExecutionContext } from 'ava';
import { createClient } from '../../src/sdk/client.ts';
import { MockStatefulSet } from '../fixtures/mock-stateful-set.ts';
import { until } from '../fixtures/until.ts';
import { runCli } from '../security/run-cli.ts';

async function start(t: ExecutionContext, replicas: number) {
  const set = await MockStatefulSet.create(t);
  const raft = createClient({
    endpoints: [0, 1, 2].map(set.url),
    ca: set.read('secret/ca.crt'),
    token: set.read('admin/admin.token').trim(),
  });
  t.teardown(() => raft.close());
  /** Waits until the pods are exactly the voters, and all are healthy. */
  const settle = () =>
    until(
      `${set.replicas} healthy voters`,
      async () => {
        const status = await set.fetchStatus().catch(() => undefined);
        const voters = status?.members.filter(({ standing }) => standing === 'voter');
        const counts = [voters?.length, status?.members.length, set.runningCount];
        return status?.health === 'GREEN' && counts.every(count => count === set.replicas);
      },
      60_000,
    ).catch(cause => {
      throw new Error(set.output(0), { cause });
    });
  const scale = (count: number) => {
    set.scale(count);
    return settle();
  };
  const stop = () => {
    set.scale(0);
    return until('the pods to stop', () => set.runningCount === 0);
  };
  const waitForLog = (ordinal: number, pattern: RegExp) =>
    until(String(pattern), () => pattern.test(set.output(ordinal)));
  await scale(replicas);
  await raft.kv.put('kept', 'yes');
  const readKept = async () => (await raft.kv.get('kept'))?.value;
  return { set, settle, scale, stop, waitForLog, readKept };
}

test.serial('the members follow the replicas, and an empty pod replaces itself', async t => {
  const { set, settle, scale, waitForLog, readKept } = await start(t, 3);
  await t.throwsAsync(set.run('member remove raft-2'), { message: /kubectl scale/ });
  await scale(1);
  await scale(3);
  await set.restart(0, { losesVolume: true });
  await waitForLog(0, /registered with another data directory/);
  await settle();
  t.is(await readKept(), 'yes');
  t.notRegex(await set.run('doctor').catch(String), /"nodes"|certificate of/);
  t.notRegex([0, 1, 2].map(set.output).join(), /(registered|revoked) the certificate/);
});

test.serial('stopped members keep their cluster, and too few pods say why they wait', async t => {
  const { set, scale, stop, waitForLog, readKept } = await start(t, 3);
  await stop();
  set.scale(1);
  await waitForLog(0, /"replicas" is 1, but 2 of the voters .* --replicas 3/);
  await stop();
  set.wipe(0);
  set.scale(1);
  await waitForLog(0, /no new cluster forms, because the volumes of raft-1, raft-2/);
  await scale(3);
  t.is(await readKept(), 'yes');
});

test.serial('without Kubernetes, a member restarts and a new pod waits', async t => {
  const { set, settle, waitForLog, readKept } = await start(t, 1);
  set.isApiDown = true;
  await set.restart(0);
  await waitForLog(0, /kubernetesUnreadable.*the "pod" account is forbidden/);
  t.is(await readKept(), 'yes');
  set.scale(2);
  await waitForLog(1, /cannot read statefulsets\/raft\/scale .* is not a member yet/);
  set.isApiDown = false;
  await settle();
});

test.serial('a shared certificate cannot be revoked until it has been renewed', async t => {
  const { set, settle, readKept } = await start(t, 3);
  const listSerials = async (): Promise<string[]> =>
    JSON.parse(await set.run('tls status --json'))
      .in_use.filter(({ kind }: { kind: string }) => kind === 'server')
      .map(({ serial }: { serial: string }) => serial);
  const [serial = ''] = await listSerials();
  await t.throwsAsync(set.run(`tls revoke ${serial} --force`), {
    message: /only 0 of 3 voters would work.*tls issue server '\*'/s,
  });
  await set.issue();
  await until('the renewal', async () => {
    const serials = await listSerials().catch((): string[] => []);
    return serials.length === 3 && !serials.includes(serial);
  });
  await set.run(`tls revoke ${serial} --force`);
  await settle();
  t.is(await readKept(), 'yes');
});

test.serial('a backup restores a pod of any number', async t => {
  const { set, scale, stop, readKept } = await start(t, 1);
  await set.run('backup one.backup');
  await stop();
  set.wipe(0);
  const restore = (flags: string) => runCli(set.folder, `restore one.backup${flags}`);
  await t.throwsAsync(restore(''), { message: /pass --server raft-NUMBER/ });
  await t.throwsAsync(restore(' --server raft-01'), { message: /no server "raft-01"/ });
  await restore([0, 1, 2, 3].map(ordinal => ` --server raft-${ordinal}`).join(''));
  await scale(4);
  t.is(await readKept(), 'yes');
});
