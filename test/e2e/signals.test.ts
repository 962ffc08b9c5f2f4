import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { loadConfiguration, runGateway, runServer } from '../../src/index.ts';
import { sendSignal } from '../../src/orchestrator/drivers/process/process-table.ts';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

async function assertIgnoresSignals(
  t: ExecutionContext,
  pid: number | undefined,
  readOutput: () => string,
) {
  if (pid === undefined) throw new Error('the process has not started');
  for (const signal of ['SIGUSR1', 'SIGHUP', 'SIGHUP'] as const) {
    const count = () => readOutput().split(`process ${pid} ignored ${signal}`).length;
    const countBefore = count();
    process.kill(pid, signal);
    await until(`${pid} to ignore ${signal}`, () => count() > countBefore);
  }
  t.notRegex(readOutput(), /Debugger|inspector/);
}

const listChildren = (pid: number | undefined): number[] =>
  (readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []).map(Number);

test.serial('a server, its agent, a gateway and a worker ignore SIGUSR1 and SIGHUP', async t => {
  const [gatewayPort] = await freePorts(1);
  const cluster = await TestCluster.start(t, { count: 1, workloads: { gatewayPort } });
  for (const id of ['n0', 'client'])
    await assertIgnoresSignals(t, cluster.process(id).pid, () => cluster.output(id));

  await until('the agent', async () => /"n0"/.test((await cluster.send('GET', '/v1/nodes')).body));
  if (process.platform === 'linux') {
    const [agent] = listChildren(cluster.process('n0').pid);
    await assertIgnoresSignals(t, agent, () => cluster.output('n0'));
  }

  const worker = createCliRunner(() => cluster).start('worker', '--queue', 'mail', '--exec', 'cat');
  t.teardown(() => worker.child.kill('SIGKILL'));
  await worker.waitForOutput(/waiting for jobs/);
  let workerOutput = '';
  worker.child.stderr.on('data', chunk => {
    workerOutput += chunk;
  });
  await assertIgnoresSignals(t, worker.child.pid, () => workerOutput);
  await cluster.send('POST', '/v1/jobs', '{"queue":"mail","payload":1}');
  await worker.waitForOutput(/done/);

  cluster.signal('n0', 'SIGTERM');
  t.is(await cluster.waitForExit('n0'), 0);
});

test.serial('an embedded server and gateway leave the signals to their application', async t => {
  const cluster = await TestCluster.create(t, { count: 1 });
  const countListeners = () =>
    ['SIGHUP', 'SIGUSR1', 'SIGINT', 'SIGTERM'].map(signal => process.listenerCount(signal));
  const countsBefore = countListeners();
  const configuration = loadConfiguration(join(cluster.folder, 'n0.json'));
  const { dataRoot } = configuration;
  const fail = (error: unknown) => t.fail(String(error));
  const server = await runServer({
    nodeId: 'n0',
    configuration,
    dataRoot,
    settings: { logPath: undefined, isDebug: false, ownHost: undefined, hasTimes: false },
    onFatal: fail,
  });
  t.teardown(() => server.stop());
  const gateway = await runGateway({ configuration, host: '127.0.0.1', port: 0, onError: fail });
  t.teardown(() => gateway.stop());
  t.deepEqual(countListeners(), countsBefore);
});

/** Runs a command in a pseudo-terminal. Killing `script` closes the terminal. */
async function startInTerminal(t: ExecutionContext, command: string) {
  const terminal = spawn('script', ['-qc', `echo pid $$; exec ${command}`, '/dev/null'], {
    env: { ...process.env, SHELL: '/bin/sh' },
  });
  let output = '';
  terminal.stdout.on('data', chunk => {
    output += chunk;
  });
  const pid = Number(await until('the process ID', () => /pid (\d+)\s/.exec(output)?.[1]));
  const isRunning = (): boolean => {
    try {
      return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
    } catch {
      return false;
    }
  };
  t.teardown(() => {
    terminal.kill('SIGKILL');
    if (isRunning()) sendSignal(pid, 'SIGKILL');
  });
  return { pid, isRunning, readOutput: () => output, close: () => terminal.kill('SIGKILL') };
}

const terminalTest = testUnless(missingProgram('script'));
const toCommand = ({ folder }: TestCluster, args: string): string =>
  `"${process.execPath}" dist/main.js ${args} --config "${join(folder, 'n0.json')}"`;

for (const name of ['server', 'dev']) {
  terminalTest(
    `${name} in a terminal ignores a SIGHUP from a script, and stops when the terminal closes`,
    async t => {
      const cluster = await TestCluster.create(t, { count: 1 });
      const args =
        name === 'dev'
          ? `dev --port ${cluster.gatewayPort}`
          : `server n0 --http ${cluster.gatewayPort}`;
      const terminal = await startInTerminal(t, toCommand(cluster, args));
      await cluster.leader();
      await assertIgnoresSignals(t, terminal.pid, terminal.readOutput);
      terminal.close();
      await until('the process to exit', () => !terminal.isRunning());
      // The data directory and the port are free again.
      cluster.startServer('n0');
      await until('the restart', () => /listens on/.test(cluster.output('n0')));
    },
  );
}

terminalTest('a server under nohup outlives its terminal', async t => {
  const cluster = await TestCluster.create(t, { count: 1 });
  const logPath = join(cluster.folder, 'nohup.out');
  const command = toCommand(cluster, `server n0 --http ${cluster.gatewayPort}`);
  const terminal = await startInTerminal(t, `nohup ${command} >"${logPath}"`);
  await cluster.leader();
  terminal.close();
  await until('the signal', () => /ignored SIGHUP/.test(readFileSync(logPath, 'utf8')));
  t.is((await cluster.send('PUT', '/v1/kv/a', '1')).status, 201);
});
