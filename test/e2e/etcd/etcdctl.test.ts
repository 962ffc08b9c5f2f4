import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import test from 'ava';
import { waitForKeys } from '../../etcd/concurrency-cases.ts';
import { EtcdClient } from '../../etcd/etcd-client.ts';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { missingEtcd, readEtcdVersion } from '../../fixtures/installed-programs.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { startProgram } from '../../fixtures/programs.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';

const missing = missingEtcd('etcdctl');
const etcdctlTest = testUnless(missing);
const oldProgram = process.env['OLD_ETCDCTL'] ?? '';
const missingOld =
  oldProgram !== '' && readEtcdVersion(oldProgram)?.startsWith('3.4.')
    ? undefined
    : "set OLD_ETCDCTL to the path of etcdctl 3.4, as in Debian bookworm's etcd-client";
const scope = new TeardownScope();
let ours: EtcdApiCluster;

test.before(async () => {
  if (missing === undefined || missingOld === undefined) ours = await EtcdApiCluster.start(scope);
});
test.after.always(() => scope.end());

const flags = (endpoints = ours.endpoints) => [`--endpoints=${endpoints}`, '--command-timeout=20s'];
const start = (...args: string[]) => startProgram(scope, ['etcdctl', ...flags(), ...args]);

function createRunner(program: string) {
  return async (command: string, input = '', endpoints = ours.endpoints): Promise<string> => {
    const running = promisify(execFile)(program, [...flags(endpoints), ...command.split(' ')]);
    running.child.stdin?.end(input);
    const { stdout, stderr } = await running;
    return (stdout + stderr).trim();
  };
}

const etcdctl = createRunner('etcdctl');

etcdctlTest('etcdctl reads, writes and compacts the keys of the HTTP API', async t => {
  t.is(await etcdctl('put app/a 1'), 'OK');
  await ours.cluster.send('PUT', '/v1/kv/app/b', '2');
  t.is((await ours.cluster.send('GET', '/v1/kv/app/a')).body, '1');
  t.is(await etcdctl('get --prefix app/ --order=DESCEND'), 'app/b\n2\napp/a\n1');
  const transaction = 'value("app/a") = "1"\n\nput app/a 3\nget app/b\n\nput app/a 4\n\n';
  t.is(await etcdctl('txn', transaction), 'SUCCESS\n\nOK\n\napp/b\n2');
  t.is(await etcdctl('get app/a --rev=2 --print-value-only'), '1');
  t.is(await etcdctl('compaction 4'), 'compacted revision 4');
  await t.throwsAsync(etcdctl('get app/a --rev=2'), { message: /revision has been compacted/ });
  t.is(await etcdctl('del --prefix app/'), '2');
});

etcdctlTest('etcdctl grants, renews and revokes a lease', async t => {
  const [, id] = /lease (\w+) granted with TTL\(60s\)/.exec(await etcdctl('lease grant 60')) ?? [];
  await etcdctl(`put leased 1 --lease=${id}`);
  t.regex(await etcdctl(`lease timetolive ${id} --keys`), /attached keys\(\[leased\]\)/);
  t.regex(await etcdctl(`lease keep-alive ${id} --once`), /keepalived with TTL\(60\)/);
  t.regex(await etcdctl('lease list'), new RegExp(`found 1 leases\n${id}`));
  await etcdctl(`lease revoke ${id}`);
  t.is(await etcdctl('get leased'), '');
});

etcdctlTest('etcdctl lists members, checks them and moves the leader', async t => {
  const members = await etcdctl('member list');
  for (const endpoint of ours.endpoints) t.true(members.includes(`http://${endpoint}`));
  t.is((await etcdctl('endpoint health')).match(/is healthy/g)?.length, 3);
  const discovered = await etcdctl('endpoint status --cluster', '', [
    `http://${ours.endpoints[0]}`,
  ]);
  for (const endpoint of ours.endpoints) t.true(discovered.includes(`http://${endpoint}, `));
  const hashes = (await etcdctl('endpoint hashkv')).split('\n').map(line => line.split(', ')[1]);
  t.deepEqual(hashes, Array(3).fill(hashes[0]));
  t.is(await etcdctl('alarm list'), '');
  t.regex(await etcdctl('defrag'), /Finished defragmenting/);

  const rows = (await etcdctl('endpoint status')).split('\n').map(line => line.split(', '));
  const [endpoint, id] = rows.find(row => row[4] === 'false') ?? [];
  t.regex(await etcdctl(`move-leader ${id}`), /Leadership transferred/);
  await until('the new leader', async () => (await ours.leaderEndpoint()) === endpoint);
  await t.throwsAsync(etcdctl(`member remove ${id}`), {
    message: /Unimplemented.*gossip-raft member/,
  });
});

etcdctlTest('etcdctl lock, elect and watch continue when the leader is killed', async t => {
  const countKeys = async (prefix: string) =>
    JSON.parse(await etcdctl(`get --prefix ${prefix} --write-out=json`)).count;
  const { revision } = JSON.parse(await etcdctl('put feed/0 v0 --write-out=json')).header;
  const watch = start('watch', '--prefix', 'feed/', `--rev=${revision}`);
  const [holder, president] = [start('lock', 'mutex', '--ttl=30'), start('elect', 'vote', 'one')];
  await Promise.all([holder.waitFor(/mutex\//), president.waitFor(/\none\n/)]);
  const [waiter, candidate] = [start('lock', 'mutex', '--ttl=30'), start('elect', 'vote', 'two')];
  const observer = start('elect', '--listen', 'vote');
  await observer.waitFor(/\none\n/);
  await until(
    'both queues',
    async () => (await countKeys('mutex')) + (await countKeys('vote')) === 4,
  );

  await ours.killLeader(async survivors => {
    await etcdctl('put feed/1 v1', '', survivors);
    await watch.waitFor(/v1/);
    t.notRegex(waiter.output(), /mutex\//);
    t.notRegex(candidate.output(), /\ntwo\n/);
    await Promise.all([holder.stop('SIGINT'), president.stop('SIGINT')]);
    await waiter.waitFor(/mutex\//);
    await Promise.all([candidate, observer].map(program => program.waitFor(/\ntwo\n/)));
  });
  t.is(watch.output(), 'PUT\nfeed/0\nv0\nPUT\nfeed/1\nv1\n');
});

etcdctlTest(
  'etcdctl lock and elect exclude the Lock and Election services, and the reverse',
  async t => {
    const client = new EtcdClient(Number(ours.endpoints[0]?.split(':')[1]));
    t.teardown(() => client.close());
    const { ID: lease } = await client.call('Lease/LeaseGrant', { TTL: 600 });
    for (const [name, method, ...args] of [
      ['mixed-lock', 'Lock/Lock', 'lock', 'mixed-lock'],
      ['mixed-vote', 'Election/Campaign', 'elect', 'mixed-vote', 'value'],
    ] as const) {
      const pattern = new RegExp(`${name}/`);
      const first = start(...args);
      await first.waitFor(pattern);
      const second = client.start(method, { name, lease });
      await waitForKeys(client, name, 2);
      const third = start(...args);
      await waitForKeys(client, name, 3);
      t.deepEqual(second.responses, []);
      await first.stop('SIGINT');
      const { key, leader } = await second.next();
      await waitForKeys(client, name, 2);
      t.notRegex(third.output(), pattern);
      await (leader
        ? client.call('Election/Resign', { leader })
        : client.call('Lock/Unlock', { key }));
      await third.waitFor(pattern);
    }
  },
);

testUnless(missingOld)('etcdctl 3.4 uses keys, leases, watches, locks and maintenance', async t => {
  const oldEtcdctl = createRunner(oldProgram);
  const [, id] = /lease (\w+) granted/.exec(await oldEtcdctl('lease grant 600')) ?? [];
  const put = await oldEtcdctl(`put old/a 1 --lease=${id} --write-out=json`);
  const from = `--rev=${JSON.parse(put).header.revision}`;
  const watch = startProgram(scope, [oldProgram, ...flags(), 'watch', 'old/a', from]);
  t.is(await oldEtcdctl('txn', 'value("old/a") = "1"\n\nget old/a\n\n\n'), 'SUCCESS\n\nold/a\n1');
  t.regex(await oldEtcdctl(`lease keep-alive ${id} --once`), /keepalived with TTL\(600\)/);
  await oldEtcdctl(`lease revoke ${id}`);
  await watch.waitFor(/^PUT\nold\/a\n1\nDELETE\nold\/a\n/);
  t.is(await oldEtcdctl('lock old-mutex echo held'), 'held');
  for (const command of ['member list', 'endpoint status']) {
    const output = await oldEtcdctl(command);
    for (const endpoint of ours.endpoints) t.true(output.includes(endpoint), output);
  }
});
