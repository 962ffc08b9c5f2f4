import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { measureGroupMemoryMib } from '../../../../src/orchestrator/drivers/process/group-memory.ts';
import { ProcessDriver } from '../../../../src/orchestrator/drivers/process/process-driver.ts';
import {
  isGroupAlive,
  type ProcessRecord,
  readRecords,
  readStartTime,
} from '../../../../src/orchestrator/drivers/process/process-record.ts';
import { ServicePorts } from '../../../../src/orchestrator/drivers/process/service-ports.ts';
import type { InstanceSpec, RunningInstance } from '../../../../src/orchestrator/spec/driver.ts';
import { testOnLinux } from '../../../fixtures/prerequisites.ts';
import { until } from '../../../fixtures/until.ts';

const test = testOnLinux('/proc');

/* Tests the process driver with real processes. */

const node = process.execPath;
/** A script that prints its environment and serves HTTP until it is stopped. */
const server = `
  console.log(JSON.stringify({ ...process.env, cwd: process.cwd(), pid: process.pid }));
  require('node:http').createServer((_, answer) => answer.end('well')).listen(process.env.PORT);`;

const runForever = 'setInterval(() => {}, 1000);';

function createFixture(t: ExecutionContext, commands: readonly string[] = [node]) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-agent-'));
  const running: RunningInstance[] = [];
  t.teardown(async () => {
    for (const handle of running) handle.kill();
    await Promise.all(running.map(({ ended }) => ended));
    rmSync(folder, { recursive: true });
  });
  const open = (): ProcessDriver => new ProcessDriver({ folder, node: 'n0', commands });
  const driver = open();
  const start = (instance: string, content: object): Promise<RunningInstance> =>
    startAll(instance, [{ name: 'web', ...content }]);
  const startAll = async (
    instance: string,
    services: readonly object[],
  ): Promise<RunningInstance> => {
    const work: InstanceSpec = {
      ...{ instance, epoch: 7, deployment: 'shop', unit: 'web', replica: 0 },
      content: JSON.stringify({ services }),
    };
    const handle = await driver.start(work);
    running.push(handle);
    return handle;
  };
  const output = (instance: string): string =>
    readFileSync(join(folder, instance, 'output.log'), 'utf8');
  return { driver, open, start, startAll, output, running, folder };
}

const waitUntilHealthy = (running: RunningInstance): Promise<true> =>
  until('the instance is healthy', async () => (await running.check()) === '' || undefined);

test("a service process gets its own HOME, PORT and SERVICE_* variables and does not inherit the agent's environment", async t => {
  process.env['SECRET_OF_OURS'] = 'x';
  const { start, output } = createFixture(t);
  const command = [node, '-e', server];
  const running = await start('one', { command, ports: [80], environment: { COLOUR: 'blue' } });
  await waitUntilHealthy(running);
  const [{ address = '', port } = {}] = running.addresses;
  t.is(port, 80);
  t.is(await (await fetch(`http://${address}`)).text(), 'well');
  const reported = JSON.parse(output('one'));
  t.like(reported, {
    COLOUR: 'blue',
    SERVICE_EPOCH: '7',
    SERVICE_INSTANCE: 'one',
    SERVICE_NODE: 'n0',
  });
  t.is(reported.PORT, address.split(':')[1]);
  t.is(reported.PORT_80, reported.PORT);
  t.is(reported.SECRET_OF_OURS, undefined);
  t.regex(reported.cwd, /one\/home$/);
  t.is(reported.HOME, reported.cwd);
  running.stop();
  t.like(await running.ended, { isSuccess: false });
});

test('each run of a service starts in an empty directory that contains no agent files', async t => {
  const { start, output } = createFixture(t, ['sh']);
  const command = ['sh', '-c', 'ls -A; touch left; rm -rf ./* && echo removed && touch left'];
  for (const _ of ['first', 'second']) await (await start('one', { command })).ended;
  t.is(output('one'), 'removed\nremoved\n');
});

test('a health check command gets the variables that the service was started with, even if the service cleared its environment', async t => {
  const { start } = createFixture(t, [node, 'env']);
  // Wipe /proc/PID/environ, as databases do when they set their process title.
  const command = ['env', '-i', 'sleep', '60'];
  const checkEnvironment = 'process.exit(process.env.PORT && process.env.PATH ? 0 : 1)';
  const health = {
    command: [node, '-e', checkEnvironment],
    ...{ intervalMs: 100, timeoutMs: 5000, retries: 100, startMs: 0 },
  };
  await waitUntilHealthy(await start('one', { command, ports: [80], health }));
  t.pass();
});

test("measureGroupMemoryMib counts pages shared by a service's processes only once when their total RSS exceeds the limit", async t => {
  const { start, folder } = createFixture(t);
  // The processes share at least the pages of the Node.js binary.
  const spawnChildren = `const { spawn } = require('node:child_process');
    for (let child = 0; child < 3; child += 1) spawn('${node}', ['-e', '${runForever}']);
    ${runForever}`;
  await start('one', { command: [node, '-e', spawnChildren] });
  const [{ pid = 0 } = {}] = readRecords(folder);
  const [rssMib, pssMib] = await until('all processes are running', async () => {
    const counts = [
      await measureGroupMemoryMib(pid, Number.POSITIVE_INFINITY),
      await measureGroupMemoryMib(pid, 0),
    ];
    return (counts[0] ?? 0) > 120 && counts;
  });
  t.true(
    Number(pssMib) > 10 && Number(pssMib) < 0.8 * Number(rssMib),
    `${pssMib} of ${rssMib} MiB`,
  );
});

test('ProcessDriver kills a service that exceeds its memory limit and reports the usage and the limit', async t => {
  const { start } = createFixture(t);
  const leakMemory = 'const all = []; setInterval(() => all.push(Buffer.alloc(1e7, 1)), 50);';
  const { ended } = await start('one', { command: [node, '-e', leakMemory], memoryMib: 150 });
  t.regex((await ended).message, /^killed: used \d+ MiB of memory, the limit is 150/);
});

test('a service process that fails to start leaks no file descriptor', async t => {
  const { start, folder } = createFixture(t);
  // A directory in the way makes writing the process record fail.
  mkdirSync(join(folder, 'one.web.process.json.new'));
  await t.throwsAsync(start('one', { command: [node] }), { code: 'EISDIR' });
  const open = readdirSync('/proc/self/fd').flatMap(file => {
    try {
      return readlinkSync(`/proc/self/fd/${file}`);
    } catch {
      // Ignore the descriptor that was used to list the directory, which is closed by now.
      return [];
    }
  });
  t.false(open.includes(join(folder, 'one/output.log')));
});

test('ServicePorts does not hand out a reserved port again until the service instance that uses it has exited', async t => {
  const candidates = [5, 5, 5, 6, 5, 7];
  const ports = new ServicePorts(async () => candidates.shift() ?? 8);
  t.deepEqual(await ports.reserve(1), [5]);
  t.deepEqual(await ports.reserve(1), [6]);
  const unit = new EventEmitter();
  const ended = once(unit, 'end');
  ports.holdUntil([5, 7], ended);
  t.deepEqual(await ports.reserve(1), [8]);
  unit.emit('end');
  await ended;
  candidates.push(5, 7);
  t.deepEqual(await ports.reserve(2), [5, 7]);
});

test('a new ProcessDriver finds a service started by the previous one and can stop it together with its child processes', async t => {
  const { start, open, output } = createFixture(t);
  const spawnChildren = `
    const { spawn } = require('node:child_process');
    console.log(spawn('${node}', ['-e', 'setInterval(() => {}, 1000)']).pid);
    process.on('SIGTERM', () => {});
    setInterval(() => {}, 1000);`;
  await start('two', { command: [node, '-e', spawnChildren], stopGraceMs: 300 });
  const child = await until('the child PID is logged', () => {
    const pid = Number(output('two').trim());
    return pid > 0 ? pid : undefined;
  });
  const [adopted, ...others] = await open().listRunning();
  t.like(adopted, { instance: 'two', epoch: 7 });
  t.is(others.length, 0);
  adopted?.stop();
  t.like(await adopted?.ended, { isSuccess: false });
  await until('the child has exited', () => readStartTime(child) === undefined);
  t.deepEqual(await open().listRunning(), []);
});

test('a process whose PID was never recorded is identified by its environment variables and killed', async t => {
  const { start, open, folder } = createFixture(t);
  const running = await start('six', { command: [node, '-e', 'setInterval(() => {}, 1000)'] });
  const [path = ''] = readdirSync(folder).filter(name => name.endsWith('.process.json'));
  const record = JSON.parse(readFileSync(join(folder, path), 'utf8'));
  // Simulate an agent that was killed right after spawning the process.
  writeFileSync(join(folder, path), JSON.stringify({ ...record, pid: 0, startedAt: '' }));
  const [adopted] = await open().listRunning();
  t.is(adopted?.instance, 'six');
  await adopted?.ended;
  await running.ended;
  t.is(readStartTime(record.pid), undefined);
});

test('ProcessDriver reports the exit code and the last output lines of a service process that fails', async t => {
  const { start } = createFixture(t);
  const failing = await start('three', {
    command: [node, '-e', 'console.error("why"); process.exit(3)'],
  });
  t.deepEqual(await failing.ended, { isSuccess: false, message: 'exit code 3\nwhy' });
  const succeeds = await start('four', { command: [node, '-e', ''] });
  t.like(await succeeds.ended, { isSuccess: true });
});

test('ProcessDriver.start rejects a command that is not on the allowlist or does not exist', async t => {
  const { start, driver, open } = createFixture(t, ['/usr/bin/env', '/nowhere/nothing']);
  await t.throwsAsync(start('five', { command: [node] }), {
    message: /is not allowed on this server/,
  });
  await t.throwsAsync(start('six', { command: ['../env'] }), {
    message: /is not allowed on this server/,
  });
  await t.throwsAsync(start('seven', { command: ['/nowhere/nothing'] }), { message: /ENOENT/ });
  t.like(await (await start('eight', { command: ['env'] })).ended, { isSuccess: true });
  t.is(await driver.checkAvailability(), undefined);
  t.deepEqual(await open().listRunning(), []);
});

test("orphaned child processes are killed before the service's exit is reported", async t => {
  const { start } = createFixture(t);
  const orphan = `
    const { spawn } = require('node:child_process');
    const child = spawn('${node}', ['-e', 'process.on("SIGTERM", () => {}); setInterval(() => {}, 1000)']);
    console.log(child.pid);
    setTimeout(() => process.exit(1), 300);`;
  const ended = await (await start('nine', { command: [node, '-e', orphan] })).ended;
  const [, pid = '0'] = ended.message.split('\n');
  t.is(readStartTime(Number(pid)), undefined);
});

const printCommand = (text: string, then = ''): string[] => [
  node,
  '-e',
  `console.log('${text}'); ${then}`,
];
const listenScript = "require('node:net').createServer().listen(process.env.PORT);";

test("ProcessDriver starts a group of services in dependency order, passes them each other's addresses and stops them together", async t => {
  const { startAll, open, output } = createFixture(t);
  const checkMarker = "require('node:fs').existsSync('well') ? 0 : 1";
  const writeMarkerLater = "setTimeout(() => require('node:fs').writeFileSync('well', ''), 300);";
  const running = await startAll('ten', [
    {
      name: 'web',
      command: [node, '-e', `console.log('web', process.env.ADDRESS_MY_DB); ${listenScript}`],
      ports: [80],
      after: [{ service: 'my-db', is: 'healthy' }],
    },
    {
      name: 'my-db',
      command: printCommand(
        'db',
        `${writeMarkerLater} ${runForever} process.on('SIGUSR2', () => process.exit(0))`,
      ),
      ...{ ports: [5432], workingFolder: 'data', stopSignal: 'SIGUSR2' },
      after: [{ service: 'prepare', is: 'completed' }],
      health: {
        command: [node, '-e', `process.exit(${checkMarker})`],
        ...{ intervalMs: 100, timeoutMs: 5000, retries: 50, startMs: 0 },
      },
    },
    { name: 'prepare', command: printCommand('prepared') },
  ]);
  await waitUntilHealthy(running);
  const dbAddress = running.addresses.find(({ service }) => service === 'my-db')?.address;
  t.deepEqual(output('ten').trim().split('\n'), ['prepared', 'db', `web ${dbAddress}`]);
  const [adopted, ...others] = await open().listRunning();
  t.is(others.length, 0);
  const listAddresses = (handle: RunningInstance | undefined) =>
    handle?.addresses.map(({ address }) => address).sort();
  t.deepEqual(listAddresses(adopted), listAddresses(running));
  await waitUntilHealthy(adopted as RunningInstance);
  running.stop();
  t.regex((await running.ended).message, /^(web: killed by SIGTERM|my-db: exit code 0)/);
  t.deepEqual(await open().listRunning(), []);
});

test('ProcessDriver reports a whole group of services as failed when one of them exits with an error or never starts', async t => {
  const { startAll, open } = createFixture(t);
  const web = { name: 'web', command: printCommand('web', runForever) };
  const failing = { name: 'job', command: printCommand('job', 'process.exit(3);') };
  const ended = await (await startAll('eleven', [web, failing])).ended;
  t.like(ended, { isSuccess: false });
  t.regex(ended.message, /^job: exit code 3\n/);
  const dependent = { ...web, after: [{ service: 'job', is: 'completed' }] };
  const blockedExit = await (await startAll('twelve', [dependent, failing])).ended;
  t.deepEqual(blockedExit, { isSuccess: false, message: 'exit code 3\njob' });
  const stoppedUnit = await startAll('thirteen', [
    { ...web, after: [{ service: 'job', is: 'completed' }] },
    { name: 'job', command: printCommand('job', runForever) },
  ]);
  t.is(await stoppedUnit.check(), undefined);
  stoppedUnit.stop();
  t.regex(
    (await stoppedUnit.ended).message,
    /^the instance was stopped before all its services had started/,
  );
  const outside = startAll('fourteen', [{ ...web, workingFolder: '../eleven' }]);
  await t.throwsAsync(outside, { message: /is outside the instance's directory/ });
  t.deepEqual(await open().listRunning(), []);
});

test('isGroupAlive returns false for a process group that contains only a zombie process', async t => {
  // The child exits only after its parent has become `sleep`, because a shell might reap it.
  const child = "setsid sh -c 'until grep -q sleep /proc/$PPID/comm; do :; done'";
  const parent = spawn('sh', ['-c', `${child} & echo $!; exec sleep 60`]);
  t.teardown(() => parent.kill());
  const [stdout] = await once(parent.stdout, 'data');
  const pid = Number(stdout);
  await until('the child has exited', () => readStartTime(pid) === undefined);
  t.notThrows(() => process.kill(pid, 0), 'the zombie still holds its PID');
  t.false(isGroupAlive({ pid, startedAt: '1' } as ProcessRecord));
});

test('killing a service also kills a child process that left the process group with setsid', async t => {
  const { start, output } = createFixture(t, ['sh']);
  const running = await start('one', { command: ['sh', '-c', 'setsid sleep 60 & echo $!; wait'] });
  const pid = await until('the child PID is logged', () => Number(output('one')));
  t.not(readStartTime(pid), undefined);
  running.kill();
  await running.ended;
  t.is(readStartTime(pid), undefined);
});
