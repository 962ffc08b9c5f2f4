import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { runCli } from '../security/run-cli.ts';

/* The tests share one cluster of four servers, in which n0 starts as a non-voter. */

const teardowns: (() => Promise<void>)[] = [];
const cluster = await TestCluster.create(
  { teardown: run => teardowns.push(run) },
  { count: 4, timing: 'default' },
);
const [etcdPort = 0] = await freePorts(1);

const cli = (line: string): Promise<string> =>
  runCli(cluster.folder, `${line} --config client.json`);
const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** Calls the etcd API of n0, which serves watches from its own state. */
const callEtcd = (path: string, body: object, signal?: AbortSignal): Promise<Response> =>
  fetch(`http://127.0.0.1:${etcdPort}/v3/${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: signal ?? null,
  });

/** Waits for a healthy cluster in which exactly `nonVoters` do not vote. */
const waitForNonVoters = (...nonVoters: readonly string[]) =>
  until(`the non-voters ${nonVoters.join()}`, async () => {
    const view = await cluster.view().catch(() => undefined);
    const hasRoles = view?.members.every(
      ({ id, standing }) => standing === (nonVoters.includes(id) ? 'nonVoter' : 'voter'),
    );
    return hasRoles && view?.health === 'GREEN' && view.changes.length === 0 ? view : undefined;
  });

const put = (key: string, value: string) =>
  until(
    `a write of ${key}`,
    async () => (await cluster.send('PUT', `/v1/kv/${key}`, value)).status < 300,
  );

async function readLocally(server: string, key: string): Promise<string> {
  return (await cluster.send('GET', `/v1/kv/${key}?consistency=local&server=${server}`)).body;
}

test.before(async () => {
  cluster.nonVoters.add('n0');
  cluster.writeConfigFiles(...cluster.ids, 'client');
  cluster.extraFlags.set('n0', ['--etcd', String(etcdPort)]);
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
});

test.after.always(() => Promise.all(teardowns.map(run => run())));

test.serial('a non-voter from the bootstrap serves local reads and watches', async t => {
  const view = await waitForNonVoters('n0');
  t.like(view, { reason: '3 voters and 1 non-voter are healthy', survives: 1 });
  const controller = new AbortController();
  t.teardown(() => controller.abort());
  await until('the etcd API', async () => (await callEtcd('kv/range', { key: base64('a') })).ok);
  const watch = await callEtcd(
    'watch',
    { create_request: { key: base64('a') } },
    controller.signal,
  );
  let events = '';
  const collect = new WritableStream({
    write: chunk => {
      events += Buffer.from(chunk).toString();
    },
  });
  watch.body?.pipeTo(collect).catch(() => undefined);
  await until('the watch to start', () => events.includes('created'));
  await put('a', 'replicated');
  await until('the event', () => events.includes(base64('replicated')));
  t.is(await readLocally('n0', 'a'), 'replicated');
  const { members } = (await (await callEtcd('cluster/member/list', {})).json()) as {
    members: { name: string; isLearner?: boolean }[];
  };
  t.deepEqual(
    members.filter(({ isLearner }) => isLearner).map(({ name }) => name),
    ['n0'],
  );
  t.is((await cluster.send('POST', '/v1/leader/transfer', '{"to":"n0"}')).status, 409);
});

test.serial('one edit of the file promotes a non-voter and demotes the leader', async t => {
  const leader = await cluster.leader();
  cluster.nonVoters.clear();
  cluster.nonVoters.add(leader);
  cluster.writeConfigFiles(...cluster.ids, 'client');
  t.not((await waitForNonVoters(leader)).leader, leader);
  // Each server proposes the edit itself. A late proposal would cross the next test's changes.
  await until('every server to finish its proposal', () =>
    cluster.ids.every(id => cluster.output(id).includes('accepted a membership change')),
  );
  await put('b', 'after the edit');
  await until(
    'the old leader to replicate',
    async () => (await readLocally(leader, 'b')) === 'after the edit',
  );
});

test.serial('the CLI and the HTTP API promote, demote and add non-voters', async t => {
  const [nonVoter] = cluster.nonVoters;
  t.regex(await cli(`member promote ${nonVoter}`), /done/);
  t.is((await cluster.send('PUT', '/v1/members/n3', '{"voter":false}')).status, 202);
  t.is((await cluster.send('PUT', '/v1/members/n9', '{"voter":false}')).status, 404);
  await waitForNonVoters('n3');
  await cluster.planMembers([...cluster.ids, 'n4']);
  cluster.writeConfigFiles('n4');
  cluster.startServer('n4');
  await cli(`member add n4 localhost:${cluster.addressOf('n4').port} --non-voter`);
  await waitForNonVoters('n3', 'n4');
  t.regex(await cli('member list'), /^n4 +nonVoter/m);
  const { body } = await cluster.send('GET', '/v1/diagnostics');
  t.regex(body, /of n4 lists [^"]* n4, but the members are [^"]* n4 \(non-voter\)/);
});

test.serial('only voters count toward the majority, also after a restart', async t => {
  await cluster.kill('n2', 'n3', 'n4');
  await put('c', 'with two of five members');
  await cluster.kill('n1');
  for (const id of ['n3', 'n4']) cluster.startServer(id);
  await until(
    'the non-voters to catch up',
    async () => (await readLocally('n4', 'b')) === 'after the edit',
  );
  await until('three reachable members without a leader', async () => {
    const { leader, members } = await cluster.view();
    return leader === null && members.filter(({ reachable }) => reachable).length === 3;
  });
  t.is((await cluster.send('PUT', '/v1/kv/d', 'lost', { 'x-deadline-ms': '1000' })).status, 503);
});
