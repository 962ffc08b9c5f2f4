import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const teardowns: (() => Promise<void>)[] = [];
const scope = { teardown: (run: () => Promise<void>) => teardowns.push(run) };
let cluster: TestCluster;
let folder: string;
const cli = createCliRunner(() => cluster);

const dice = `import { defineMachine } from 'gossip-raft/machine';
export default defineMachine({
  name: 'dice', version: 1, initial: {}, commands: { roll(state) { state.last = Math.random(); } },
});`;
const broken = `import next from './bank-2.mjs';
export default { ...next, migrate: () => { throw new Error('not today'); } };`;

/** Writes a module whose imports of this package resolve to the build. */
function writeModule(name: string, source: string): void {
  const resolved = source.replaceAll(
    /'gossip-raft\/(\w+)'/g,
    (_, entry) => `'${pathToFileURL(resolve(`dist/src/sdk/${entry}.js`))}'`,
  );
  writeFileSync(join(folder, name), resolved);
}

const toFlags = (...files: string[]): string[] =>
  files.flatMap(file => ['--machine', join(folder, file)]);

function start(id: string, ...files: string[]): void {
  cluster.extraFlags.set(id, toFlags(...files));
  cluster.startServer(id);
}

async function restart(id: string, ...files: string[]): Promise<void> {
  cluster.signal(id, 'SIGTERM');
  await cluster.waitForExit(id);
  start(id, ...files);
  await until(`${id} to follow`, async () =>
    (await cluster.view()).members.some(
      member => member.id === id && member.reachable && member.following,
    ),
  );
}

type Body = Readonly<Record<string, unknown>>;

async function post(path: string, input?: unknown, headers = {}): Promise<Body> {
  const { status, body } = await cluster.send('POST', path, JSON.stringify(input), {
    'X-Deadline-Ms': '30000',
    ...headers,
  });
  return { status, ...JSON.parse(body) };
}

const command = (name: string, input?: unknown, headers = {}): Promise<Body> =>
  post(`/v1/machines/bank/commands/${name}`, input, headers);
const deposit = (amount: number, headers = {}): Promise<Body> =>
  command('deposit', { account: 'ann', amount }, headers);
const getBalance = async (query = ''): Promise<unknown> =>
  (await post(`/v1/machines/bank/queries/balance${query}`, 'ann'))['result'];

async function waitForBank(expected: string): Promise<void> {
  await until(`the bank to be listed with ${expected}`, async () =>
    (await cluster.send('GET', '/v1/machines')).body.includes(expected),
  );
}

const waitForReason = (pattern: RegExp): Promise<unknown> =>
  until(`the health to match ${pattern}`, async () => pattern.test((await cluster.view()).reason));

test.before(async () => {
  cluster = await TestCluster.create(scope, { hasTextRecords: true });
  folder = cluster.folder;
  const guide = readFileSync('docs/guides/custom-state-machines.md', 'utf8');
  for (const [, name = '', source = ''] of guide.matchAll(/^```js (\S+)\n(.*?)^```$/gms)) {
    writeModule(name, source.replace('http://127.0.0.1:8000', cluster.url));
  }
  writeModule('dice.mjs', dice);
  writeModule('broken.mjs', broken);
});

test.after.always(async () => {
  for (const run of teardowns) await run();
});

test.serial('a faulty --machine file stops the start with a message that names it', async t => {
  writeModule('nothing.mjs', 'export const machine = 1;');
  writeModule('typo.mjs', dice.replace('commands', 'comands'));
  const expectations = [
    [['missing.mjs'], /missing\.mjs does not exist/],
    [['nothing.mjs'], /nothing\.mjs has no default export/],
    [['typo.mjs'], /typo\.mjs: .*unknown option "comands"; did you mean "commands"/],
    [['bank.mjs', 'bank-2.mjs'], /two machines named "bank"/],
  ] as const;
  for (const [files, message] of expectations) {
    const { code, text } = await cli.run('server', 'n0', ...toFlags(...files));
    t.is(code, 1);
    t.regex(text, message);
  }
});

test.serial('commands are refused while a member lacks the machine, which is named', async t => {
  start('n0', 'bank.mjs');
  start('n1', 'bank.mjs');
  start('n2');
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  await waitForBank('n2 does not have it');
  const refused = await deposit(10);
  t.like(refused, { status: 503, code: 'level', outcome: 'rejected' });
  t.regex(String(refused['detail']), /"bank" is not active: n2 does not have it/);
  await restart('n2', 'bank.mjs');
  await waitForBank('"version":1');
  t.like(await deposit(10), { status: 200, result: 10 });
});

test.serial(
  'a command runs once, fails without effect, and commits with keys and jobs',
  async t => {
    const once = { 'Idempotency-Key': 'salary' };
    t.like(await deposit(5, once), { result: 15 });
    const leader = await cluster.leader();
    await cluster.kill(leader);
    start(leader, 'bank.mjs');
    await cluster.waitForHealth('GREEN');
    t.like(await deposit(5, once), { result: 15 });
    const overdrawn = { status: 409, code: 'machineFailed', reason: 'overdrawn' };
    t.like(await deposit(-16), { ...overdrawn, detail: 'insufficient funds' });
    t.like(await command('steal'), { status: 404, code: 'machineNotFound' });
    const pay = (amount: number): Promise<Body> =>
      post('/v1/txn', {
        // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
        then: [
          { op: 'incr', key: 'payments' },
          { op: 'add_jobs', jobs: [{ queue: 'payouts', payload: amount }] },
          {
            op: 'call',
            machine: 'bank',
            command: 'deposit',
            input: { account: 'ann', amount: -amount },
          },
        ],
      });
    t.like(await pay(100), overdrawn);
    t.like(await pay(5), {
      status: 200,
      results: [{ value: '1' }, { op: 'add_jobs' }, { op: 'call', result: 10 }],
    });
    const { body } = await cluster.get<{ jobs: unknown[] }>('/v1/jobs?queue=payouts');
    t.is(body.jobs.length, 1);
  },
);

test.serial('the client program in the guide prints the balance', async t => {
  const { stdout } = await promisify(execFile)(process.execPath, [join(folder, 'app.mjs')]);
  t.is(stdout, '7\n');
});

test.serial('restore --from-text replays the commands into a new cluster', async t => {
  const source = cluster;
  t.teardown(() => {
    cluster = source;
  });
  const file = join(folder, 'data', 'logs_node_0', 'logs.txt');
  await until('the text mirror', () => /^TXN .*zoe/m.test(readFileSync(file, 'utf8')));
  cluster = await TestCluster.create(t, { count: 1 });
  start('n0', 'bank.mjs');
  cluster.startGateway();
  await cluster.leader();
  await waitForBank('"version":1');
  const otherVersion = join(folder, 'other-version.txt');
  writeFileSync(otherVersion, readFileSync(file, 'utf8').replace('START bank 1', 'START bank 2'));
  const { text } = await cli.run('restore', '--from-text', otherVersion);
  t.regex(text, /needs version 2 of the state machine "bank"/);
  t.like(await cli.run('restore', '--from-text', file), { code: 0 });
  t.is(await getBalance(), 10);
});

test.serial('a member without the code replicates, says so, and gives up leadership', async t => {
  await restart('n2');
  await waitForReason(
    /n2 cannot run a state machine: .* version 1 of the state machine "bank", which is not loaded/,
  );
  await until('n2 to be elected', async () => {
    return (await post('/v1/leader/transfer', { to: 'n2' }))['status'] === 200;
  });
  t.like(await deposit(1, { 'Idempotency-Key': 'without code' }), { result: 11 });
  t.not(await cluster.leader(), 'n2');
  await cluster.kill('n2');
});

test.serial('a rolling upgrade survives a broken migration, and loses no command', async t => {
  start('n2', 'broken.mjs');
  let isWriting = true;
  let balance = 11;
  const writing = (async () => {
    while (isWriting) {
      const headers = { 'Idempotency-Key': `deposit-${balance}` };
      const reply = await deposit(1, headers);
      if (reply['status'] === 200) t.is(reply['result'], ++balance);
    }
  })();
  try {
    for (const id of ['n0', 'n1']) await restart(id, 'bank-2.mjs');
    await waitForReason(/n2 cannot migrate the state machine "bank" to version 2 \(not today\)/);
    await waitForBank('n2 failed to migrate its state');
    t.like(await command('freeze', 'bob'), { status: 503, code: 'level' });
    await restart('n2', 'bank-2.mjs');
    await waitForBank('"version":2');
  } finally {
    isWriting = false;
    await writing;
  }
  const { index } = await command('freeze', 'ann');
  t.like(await deposit(1), { detail: 'the account is frozen' });
  for (const id of cluster.ids) {
    t.is(await getBalance(`?consistency=local&server=${id}&minIndex=${index}`), balance);
  }
  await cluster.waitForHealth('GREEN');
});

test.serial('a new server joins only once it has the machine', async t => {
  const oldIds = cluster.ids;
  await cluster.planMembers([...oldIds, 'n3']);
  cluster.writeConfigFiles(...cluster.ids);
  start('n3');
  await until('the reason to be reported', async () =>
    (await cluster.view()).changes.some(change =>
      /n3 .* lacks the state machines bank@2/.test(change),
    ),
  );
  await cluster.kill('n3');
  start('n3', 'bank-2.mjs');
  await cluster.waitForMembership();
  const balance = await getBalance();
  t.is(typeof balance, 'number');
  await until(
    'n3 to serve the balance',
    async () => (await getBalance('?consistency=local&server=n3')) === balance,
  );
});

test.serial('backup, restore, recover and export keep the state, and need no code', async t => {
  const balance = await getBalance();
  const backup = join(folder, 'cluster.backup');
  await cluster.waitForHealth('GREEN');
  const { code, text } = await cli.run('backup', backup);
  t.is(code, 0, text);
  await cluster.kill(...cluster.ids, 'client');
  cluster = await TestCluster.create(scope, { count: 2 });
  t.like(await cli.run('restore', backup), { code: 0 });
  for (const id of cluster.ids) start(id, 'bank-2.mjs');
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  t.is(await getBalance(), balance);

  const { index } = await command('deposit', { account: 'bob', amount: 7 });
  await getBalance(`?consistency=local&server=n0&minIndex=${index}`);
  await cluster.kill('n0', 'n1');
  const directory = join(cluster.folder, 'data', 'n0');
  const exported = join(folder, 'export.jsonl');
  t.like(await cli.run('export', directory, exported), { code: 0 });
  t.like(await cli.run('recover', directory, '--yes'), { code: 0 });
  const state = JSON.stringify({
    balances: { ann: balance, zoe: 7, bob: 7 },
    frozen: { ann: true },
  });
  t.true(readFileSync(exported, 'utf8').includes(`"name":"bank","version":2,"state":${state}`));
});

testUnless(missingRelease('0.4.0'))(
  'the log of 0.4.0 needs the code of its state machine for the upgrade',
  async t => {
    cluster = await TestCluster.create(t, { count: 1 });
    const { main } = buildRelease('0.4.0');
    const start = (files: string[], program?: string): void => {
      cluster.extraFlags.set('n0', toFlags(...files));
      cluster.startServer('n0', [], program);
    };
    start(['bank.mjs'], main);
    cluster.startGateway(main);
    await cluster.waitForHealth('GREEN');
    await deposit(7);
    const balance = await getBalance();
    await cluster.kill('n0', 'client');

    const missing = /"bank", which is not loaded here; pass it with --machine/;
    start([]);
    t.is(await cluster.waitForExit('n0'), 1);
    t.regex(cluster.output('n0'), missing);
    const directory = cluster.directoryOf('n0');
    const refused = await cli.run('recover', directory, '--yes');
    t.is(refused.code, 1);
    t.regex(refused.text, missing);

    start(['bank.mjs']);
    cluster.startGateway();
    await until('a snapshot', () => /is upgraded.*saved a snapshot/s.test(cluster.output('n0')));
    await cluster.waitForHealth('GREEN');
    t.deepEqual(await getBalance(), balance);
  },
);
