import test from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { sharedCluster } from '../fixtures/shared-cluster.ts';

const { request, getCluster } = sharedCluster(test);

const { start, run } = createCliRunner(getCluster);

test.serial(
  "the lock command runs a child process while holding the lock and returns the child's exit code",
  async t => {
    const printToken = ['--', 'sh', '-c', 'echo "token $LOCK_TOKEN of $LOCK_NAME"; exit 7'];
    const first = await run('lock', 'door', ...printToken);
    t.is(first.code, 7, first.text);
    t.regex(first.text, /^token \d+ of door$/m);
    t.is((await run('lock', 'door', '--', 'sh', '-c', 'kill -9 $$')).code, 128 + 9);
    const { body } = await request('POST', '/v1/locks/door/acquire', { holder: 'me', ttl: 60 });
    const refused = await run('lock', 'door', ...printToken);
    t.true(refused.code !== 0 && refused.code !== 7);
    t.regex(refused.text, /lock door is held by another client/);
    const waiter = run('lock', 'door', '--wait', '30', '--', 'true');
    await request('POST', '/v1/locks/door/release', { token: body['token'] });
    t.is((await waiter).code, 0);
    t.like((await request('GET', '/v1/locks/door')).body, { held: false });
  },
);

/** A command that prints a line at startup and another when it receives a signal. */
const longRunningCommand = [
  '--',
  process.execPath,
  '-e',
  `const say = (word, code) => () => { console.log(word); process.exit(code); };
   process.on('SIGINT', say('interrupted', 5)).on('SIGTERM', say('ended', 6));
   setTimeout(() => {}, 60_000);
   console.log('runs');`,
];

test.serial(
  'the lock command forwards signals to its child process and releases the lock when the child exits',
  async t => {
    const holder = start('lock', 'door', ...longRunningCommand);
    await holder.waitForOutput(/runs/);
    t.like((await request('GET', '/v1/locks/door')).body, { held: true });
    holder.child.kill('SIGINT');
    t.deepEqual(await holder.ended(), { code: 5, text: 'runs\ninterrupted\n' });
    t.like((await request('GET', '/v1/locks/door')).body, { held: false });
  },
);

test.serial(
  'the lock command terminates its child process when the lease is revoked or cannot be renewed',
  async t => {
    const lostLockResult = {
      code: 6,
      text: 'runs\nlost lock gate; terminating the command\nended\n',
    };
    const revokedHolder = start('lock', 'gate', '--ttl', '2', ...longRunningCommand);
    await revokedHolder.waitForOutput(/runs/);
    await request('DELETE', `/v1/leases/${(await request('GET', '/v1/locks/gate')).body['lease']}`);
    t.deepEqual(await revokedHolder.ended(), lostLockResult);

    const cutOff = start('lock', 'gate', '--ttl', '2', ...longRunningCommand);
    await cutOff.waitForOutput(/runs/);
    getCluster().signal('n0', 'SIGSTOP');
    await cutOff.waitForOutput(/ended/);
    getCluster().signal('n0', 'SIGCONT');
    t.deepEqual(await cutOff.ended(), lostLockResult);
  },
);

test.serial('the lease command grants, shows, renews and revokes leases', async t => {
  const grantResult = await run('lease', 'grant', '60');
  const leaseId = grantResult.text.trim();
  t.regex(leaseId, /^\d+$/);
  const shortLease = await run('lease', 'grant', '10');
  await request('PUT', `/v1/kv/a%20b?lease=${leaseId}`, 'x');
  await request('POST', '/v1/locks/door/acquire', { holder: 'me', lease: Number(leaseId) });
  const shown = await run('lease', 'show', leaseId);
  t.regex(
    shown.text,
    new RegExp(`^lease ${leaseId} of 60 s, [\\d.]+ s left\nkey "a b"\nlock door\n$`),
  );
  const keepAlive = start('lease', 'keep-alive', leaseId, shortLease.text.trim());
  await keepAlive.waitForOutput(
    new RegExp(`lease ${leaseId} renewed for 60 s\nlease .* renewed for 10 s`),
  );
  const listResult = await run('lease', 'list');
  t.is(listResult.text.match(/^lease \d+ of /gm)?.length, 2);
  t.deepEqual(await run('lease', 'revoke', shortLease.text.trim(), '999'), {
    code: 0,
    text: '1\n',
  });
  const exit = await keepAlive.ended();
  t.is(exit.code, 1);
  t.regex(exit.text, new RegExp(`lease ${shortLease.text.trim()} has expired, was revoked`));
  const once = await run('lease', 'keep-alive', '--once', leaseId);
  t.deepEqual(once, { code: 0, text: `lease ${leaseId} renewed for 60 s\n` });
  const keepAliveProcess = start('lease', 'keep-alive', leaseId);
  await keepAliveProcess.waitForOutput(/renewed for/);
  keepAliveProcess.child.kill('SIGINT');
  t.is((await keepAliveProcess.ended()).code, 0);
  await run('lease', 'revoke', leaseId);
  t.is((await request('GET', '/v1/kv/a%20b')).status, 404);
  t.is((await run('lease', 'show', leaseId)).code, 1);
});
