import { spawn } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import {
  findStrayPids,
  isGroupAlive,
  type ProcessRecord,
  readStartTime,
} from '../../../../src/orchestrator/drivers/process/process-record.ts';
import {
  readBootId,
  sendSignal,
} from '../../../../src/orchestrator/drivers/process/process-table.ts';
import { testOnLinux } from '../../../fixtures/prerequisites.ts';
import { until } from '../../../fixtures/until.ts';
import { moduleUrl, runWithUlimit } from '../ulimit.ts';

const test = testOnLinux('/proc');

/* Tests whether process records identify the right processes. */

/** Runs a script in its own process group and returns its PID. */
function run(t: ExecutionContext, script: string, environment: NodeJS.ProcessEnv = {}): number {
  const env = { PATH: process.env['PATH'], ...environment };
  const { pid = 0 } = spawn('sh', ['-c', script], { detached: true, stdio: 'ignore', env });
  t.teardown(() => sendSignal(-pid, 'SIGKILL'));
  return pid;
}

const createRecord = (fields: Partial<ProcessRecord>): ProcessRecord => ({
  ...{ instance: 'one', epoch: 7, service: 'web', lasting: ['web'], pid: 0, startedAt: '' },
  ...{ stopGraceMs: 1000, stopSignal: 'SIGTERM', memoryMib: 0, addresses: [], health: undefined },
  ...fields,
});

test('isGroupAlive returns false for a PID recorded before a reboot, even if a live process group now has that PID', async t => {
  const pid = run(t, 'sleep 60 & exec true');
  await until('the group leader has exited', () => readStartTime(pid) === undefined);
  t.true(isGroupAlive(createRecord({ pid, boot: readBootId() })));
  t.true(isGroupAlive(createRecord({ pid })), 'older records have no boot ID');
  t.false(isGroupAlive(createRecord({ pid, boot: 'yesterday' })));
});

test('findStrayPids finds a service process by its environment when HOME is the directory that older releases used', async t => {
  const env = { HOME: join(tmpdir(), 'one'), SERVICE_EPOCH: '7', SERVICE_NAME: 'web' };
  const pid = run(t, 'exec sleep 60', env);
  const findPids = (epoch: number) => findStrayPids(createRecord({ epoch }), tmpdir());
  await until('the process is found', () => findPids(7).length === 1);
  t.deepEqual(findPids(7), [pid]);
  t.deepEqual(findPids(8), []);
});

test('ServiceProcess does not report a running service as exited when the agent runs out of file descriptors', async t => {
  const pid = run(t, 'exec sleep 60');
  const record = createRecord({ pid, startedAt: readStartTime(pid) ?? '' });
  const script = `
    import { closeSync, openSync } from 'node:fs';
    import { setTimeout as wait } from 'node:timers/promises';
    import { ServiceProcess } from '${moduleUrl('orchestrator/drivers/process/service-process')}';
    const files = [];
    try {
      for (;;) files.push(openSync('/dev/null'));
    } catch {}
    const { ended } = new ServiceProcess(${JSON.stringify(record)}, '/nowhere');
    console.log(await Promise.race([ended.then(() => 'ended'), wait(500, 'runs')]));
    for (const file of files) closeSync(file);
    process.kill(${pid}, 'SIGKILL');
    console.log((await ended).message);`;
  // The module loader opens over 100 files at once.
  t.is(runWithUlimit('-n 500', script), 'runs\nexit code unknown\n');
});
