import assert from 'node:assert/strict';
import { once } from 'node:events';
import { PassThrough, Readable } from 'node:stream';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { SecurityMode } from '../../../src/config/security-settings.ts';
import { getAuthState } from '../../../src/machines/auth/state.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  requiredFeatureLevel,
  singleOperation,
} from '../../../src/machines/runtime/transaction.ts';
import { spawnCommand } from '../../../src/orchestrator/drivers/spawn-command.ts';
import { type ExecCaller, runRemoteCommand } from '../../../src/orchestrator/exec/exec-client.ts';
import { ExecServer, sessionsMax } from '../../../src/orchestrator/exec/exec-server.ts';
import { InstanceLogs } from '../../../src/orchestrator/logs/instance-logs.ts';
import { AgentServer } from '../../../src/orchestrator/proxy/agent-server.ts';
import type { Driver, RunningCommand } from '../../../src/orchestrator/spec/driver.ts';
import type { Case } from '../../fixtures/cases.ts';
import { defaultUnit, nodeStatus } from '../../fixtures/services-harness.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { admin, grants, SecuredLog } from '../../machines/auth/secured-log.ts';
import { createCredentials, host } from '../proxy/secured-agent.ts';

const anonymous: ExecCaller = { credentials: undefined, userToken: undefined };
const target = { deployment: 'shop', service: 'web', instance: 'otter', by: 'me' };

/** A command that prints nothing and runs until it is closed. */
function createIdleCommand(): RunningCommand {
  const output = new PassThrough({ objectMode: true });
  return {
    stdin: new PassThrough(),
    output,
    waitForExit: async () => 0,
    close: () => void output.end(),
  };
}

/** A driver with one instance, whose commands are local processes. */
const createDriver = (started: RunningCommand[]): Driver => ({
  checkAvailability: async () => undefined,
  version: async () => '',
  start: () => assert.fail(),
  listRunning: async () => [
    {
      ...{ instance: 'otter', epoch: 7, addresses: [], ended: new Promise(() => undefined) },
      ...{ stop: assert.fail, kill: assert.fail, check: assert.fail },
      exec: async ({ command }) => {
        const running = command[0] === 'idle' ? createIdleCommand() : await spawnCommand(command);
        started.push(running);
        return running;
      },
    },
  ],
});

async function startAgent(scope: TeardownScope, mode: SecurityMode) {
  const { credentials, folder, setMode, overTls } = await createCredentials(scope);
  setMode(mode);
  const cluster = {
    tokens: ['operator'],
    commits: true,
    submitted: [] as (readonly [string | undefined, Operation])[],
  };
  const started: RunningCommand[] = [];
  const exec = new ExecServer(async (token, operation) => {
    if (!cluster.commits) throw new ClusterError('noLeader', 'there is no leader');
    cluster.submitted.push([token, operation]);
  });
  await exec.wrapDriver(createDriver(started)).listRunning();
  const server = await AgentServer.start({
    ...{ host, logs: new InstanceLogs(folder), isLocalInstance: () => false },
    serveExec: (socket, token) => exec.serve(socket, token),
    security: {
      ...{ credentials, recheckMs: 10, isMember: () => true, listRevokedSerials: async () => [] },
      authorizeLogs: async () => undefined,
      authorizeExec: async token => {
        if (!cluster.tokens.includes(token)) throw new ClusterError('permissionDenied', 'lacks it');
      },
    },
  });
  scope.teardown(() => [exec.close(), server.close()]);
  const run = async (
    caller: ExecCaller,
    command: string[],
    { input = '', token = server.endpoint.token } = {},
  ) => {
    const output = { stdout: '', stderr: '' };
    const agent = { ...server.endpoint, node: 'n0', token };
    const code = await runRemoteCommand(
      agent,
      caller,
      { ...target, command },
      {
        started: session =>
          void session.send(
            Readable.from(input.match(/.{1,50000}/gs)?.map(part => Buffer.from(part)) ?? []),
          ),
        output: ({ stream, data }) => {
          output[stream] += data;
        },
      },
    );
    return { code, ...output };
  };
  const as = (userToken?: string): ExecCaller => ({ credentials: overTls(), userToken });
  return { cluster, started, run, as, setMode };
}

const execCase = (
  title: string,
  mode: SecurityMode,
  run: (agent: Awaited<ReturnType<typeof startAgent>>) => Promise<void>,
): Case => ({
  title,
  run: async () => {
    const scope = new TeardownScope();
    await startAgent(scope, mode)
      .then(run)
      .finally(() => scope.end());
  },
});

/** Asserts that a session is cut off soon. */
async function assertClosed(session: Promise<unknown>): Promise<void> {
  const timeout = once(AbortSignal.timeout(5000), 'abort');
  await assert.rejects(Promise.race([session, timeout]), /closed the connection/);
}

/** Returns a secured log with one placed instance, and the operation that runs `psql` in it. */
function createLog() {
  const log = new SecuredLog();
  log.run({ type: 'raiseLevel', level: featureLevels.serviceExec });
  const nodes = [{ name: 'n0', incarnation: 1, sequence: 1, standing: nodeStatus }];
  log.tick([{ op: 'services.renew', nodes, leader: 'n0', isFirst: false }]);
  const spec = { name: 'shop', source: encodeUtf8(''), by: 'me', units: [defaultUnit] };
  log.expect('done', admin, { op: 'services.deploy', ...spec });
  const [{ id, epoch } = assert.fail()] = log.query('services.get', { name: 'shop' }).instances;
  return {
    log,
    exec: { op: 'services.exec', ...target, instance: id, epoch, program: 'psql' } as const,
  };
}

export const execCases: readonly Case[] = [
  {
    title: 'services.exec needs its own grant, and the audit trail names the user and the program',
    run: () => {
      const { log, exec } = createLog();
      log.expect('permissionDenied', log.addUser('deployer', 'services:deploy'), exec);
      log.expect('done', log.addUser('operator', 'services:exec'), exec);
      const { author = '', action } = getAuthState(log.state.states).audit.values().at(-1) ?? {};
      assert.match(author, /operator/);
      assert.equal(action, `EXEC shop web ${exec.instance} psql BY me`);
    },
  },
  {
    title: 'services.exec rejects names that do not describe the running instance',
    run: () => {
      const { log, exec } = createLog();
      log.expect('instanceNotFound', admin, { ...exec, deployment: 'blog' });
      log.expect('instanceNotFound', admin, { ...exec, epoch: exec.epoch - 1 });
      log.expect('serviceNotFound', admin, { ...exec, service: 'db' });
    },
  },
  {
    title: 'the grant services:exec needs feature level 11',
    run: () => {
      const role = { op: 'auth.putRole', name: 'r', grants: grants('services:exec') } as const;
      assert.equal(requiredFeatureLevel(singleOperation(role)), featureLevels.serviceExec);
    },
  },
  execCase(
    'in mode require, only a token with the grant runs a command',
    'require',
    async agent => {
      const { run, as, cluster, started } = agent;
      await assert.rejects(run(as('reader'), ['true']), /lacks it/);
      await assert.rejects(run(as(), ['true']), /refused the command/);
      await assert.rejects(run(anonymous, ['true']), /requires TLS/);
      assert.equal(started.length, 0);
      assert.equal((await run(as('operator'), ['true', 'password'])).code, 0);
      const operation = { op: 'services.exec', ...target, epoch: 7, program: 'true' };
      assert.deepEqual(cluster.submitted, [['operator', operation]]);
    },
  ),
  execCase(
    'no command runs unless its log entry commits',
    'off',
    async ({ run, cluster, started }) => {
      cluster.commits = false;
      await assert.rejects(run(anonymous, ['true']), /no leader/);
      assert.equal(started.length, 0);
    },
  ),
  execCase(
    "without security, a command needs the agent's token",
    'off',
    async ({ run, cluster }) => {
      await assert.rejects(run(anonymous, ['true'], { token: 'wrong' }), /wrong agent token/);
      assert.equal((await run(anonymous, ['true'])).code, 0);
      assert.deepEqual(
        cluster.submitted.map(([token]) => token),
        [undefined],
      );
    },
  ),
  execCase('a session ends when its token loses the grant', 'require', async agent => {
    const session = agent.run(agent.as('operator'), ['sleep', '60']);
    const command = await until('the command', () => agent.started[0]);
    agent.cluster.tokens = [];
    await assertClosed(session);
    assert.equal(await command.waitForExit(), 137);
  }),
  execCase('an anonymous session ends when the mode becomes require', 'accept', async agent => {
    const session = agent.run(anonymous, ['idle']);
    await until('the command', () => agent.started[0]);
    agent.setMode('require');
    await assertClosed(session);
  }),
  execCase('a session passes on input, both outputs and the exit code', 'off', async ({ run }) => {
    const input = 'line\n'.repeat(500_000);
    const result = await run(anonymous, ['sh', '-c', 'cat; echo failed >&2; exit 3'], { input });
    assert.deepEqual(result, { code: 3, stdout: input, stderr: 'failed\n' });
    assert.equal((await run(anonymous, ['head', '-n', '1'], { input })).stdout, 'line\n');
    await assert.rejects(run(anonymous, ['/no/such/program']), /ENOENT/);
  }),
  execCase('an agent limits the number of sessions', 'off', async ({ run, started }) => {
    const sessions = Array.from({ length: sessionsMax }, () => run(anonymous, ['idle']));
    await until('all commands', () => started.length === sessionsMax);
    await assert.rejects(run(anonymous, ['true']), /already runs 32 commands/);
    for (const command of started) command.close();
    await Promise.all(sessions);
    assert.equal((await run(anonymous, ['true'])).code, 0);
  }),
];
