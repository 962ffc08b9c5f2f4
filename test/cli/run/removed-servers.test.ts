import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import test from 'ava';
import { LocalServers } from '../../../src/cli/run/local-servers.ts';

/** The lists of servers that the supervisor sees while a removed `n0` exits. */
const cases: readonly (readonly [title: string, lists: string[][], isRestarted: boolean])[] = [
  ['is listed again', [[], ['n0']], true],
  ['is listed again before its removal was polled', [['n0']], true],
  ['is listed again, and the file is saved once more', [[], ['n0'], ['n0']], true],
  ['is listed and removed again', [[], ['n0'], []], false],
  ['was removed without an edit of the file', [], false],
];

for (const [title, lists, isRestarted] of cases) {
  const outcome = isRestarted ? 'restarts' : 'does not restart';
  test.serial(`dev ${outcome} a removed server that ${title}`, async t => {
    const children: ChildProcess[] = [];
    const record = (message: unknown): void => {
      children.push((message as { process: ChildProcess }).process);
    };
    subscribe('child_process', record);
    const servers = new LocalServers({
      config: 'missing.json',
      dataDir: undefined,
      logFormat: 'text',
      log: () => undefined,
      onAllExited: () => undefined,
    });
    t.teardown(async () => {
      unsubscribe('child_process', record);
      for (const child of children) child.kill('SIGKILL');
      await servers.stop();
    });
    servers.setDesired(['n0']);
    const first = children[0] as ChildProcess;
    first.emit('message', { type: 'removed' });
    for (const names of lists) servers.setDesired(names);
    first.kill('SIGKILL');
    await once(first, 'close');
    t.is(children.length, isRestarted ? 2 : 1);
  });
}

test.serial('dev offers no faults for a killed server that has left the configuration', t => {
  const servers = new LocalServers({
    config: 'missing.json',
    dataDir: undefined,
    logFormat: 'text',
    log: () => undefined,
    onAllExited: () => undefined,
  });
  t.teardown(() => servers.stop());
  servers.setDesired(['n3']);
  servers.control('n3', 'kill');
  t.deepEqual(servers.listProcesses(), [{ id: 'n3', state: 'stopped' }]);
  servers.setDesired([]);
  t.deepEqual(servers.listProcesses(), []);
});
