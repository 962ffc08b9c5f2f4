import test from 'ava';
import { commandsAt } from '../fixtures/commands-at.ts';
import { sharedCluster } from '../fixtures/shared-cluster.ts';

const { ask, started } = sharedCluster(test);

const { start, run } = commandsAt(started);

test.serial('lock runs a command while holding the lock and returns its exit code', async t => {
  const show = ['--', 'sh', '-c', 'echo "token $LOCK_TOKEN of $LOCK_NAME"; exit 7'];
  const first = await run('lock', 'door', ...show);
  t.is(first.code, 7, first.text);
  t.regex(first.text, /^token \d+ of door$/m);
  t.is((await run('lock', 'door', '--', 'sh', '-c', 'kill -9 $$')).code, 128 + 9);
  const { body } = await ask('POST', '/v1/locks/door/acquire', { holder: 'me', ttl: 60 });
  const refused = await run('lock', 'door', ...show);
  t.true(refused.code !== 0 && refused.code !== 7);
  t.regex(refused.text, /lock door is held by another client/);
  const waiting = run('lock', 'door', '--wait', '30', '--', 'true');
  await ask('POST', '/v1/locks/door/release', { token: body['token'] });
  t.is((await waiting).code, 0);
  t.like((await ask('GET', '/v1/locks/door')).body, { held: false });
});

/** A command that prints a line at startup and another when it receives a signal. */
const patient = [
  '--',
  process.execPath,
  '-e',
  `const say = (word, code) => () => { console.log(word); process.exit(code); };
   process.on('SIGINT', say('interrupted', 5)).on('SIGTERM', say('ended', 6));
   setTimeout(() => {}, 60_000);
   console.log('runs');`,
];

test.serial('lock forwards signals to the command and releases the lock when it exits', async t => {
  const holding = start('lock', 'door', ...patient);
  await holding.says(/runs/);
  t.like((await ask('GET', '/v1/locks/door')).body, { held: true });
  holding.child.kill('SIGINT');
  t.deepEqual(await holding.ended(), { code: 5, text: 'runs\ninterrupted\n' });
  t.like((await ask('GET', '/v1/locks/door')).body, { held: false });
});

test.serial(
  'lock terminates the command when the lease is revoked or cannot be renewed',
  async t => {
    const lost = { code: 6, text: 'runs\nlost lock gate; terminating the command\nended\n' };
    const revoked = start('lock', 'gate', '--ttl', '2', ...patient);
    await revoked.says(/runs/);
    await ask('DELETE', `/v1/leases/${(await ask('GET', '/v1/locks/gate')).body['lease']}`);
    t.deepEqual(await revoked.ended(), lost);

    const cutOff = start('lock', 'gate', '--ttl', '2', ...patient);
    await cutOff.says(/runs/);
    started().signal('n0', 'SIGSTOP');
    await cutOff.says(/ended/);
    started().signal('n0', 'SIGCONT');
    t.deepEqual(await cutOff.ended(), lost);
  },
);

test.serial('the lease command grants, shows, renews and revokes leases', async t => {
  const granted = await run('lease', 'grant', '60');
  const number = granted.text.trim();
  t.regex(number, /^\d+$/);
  const kept = await run('lease', 'grant', '10');
  await ask('PUT', `/v1/kv/a%20b?lease=${number}`, 'x');
  await ask('POST', '/v1/locks/door/acquire', { holder: 'me', lease: Number(number) });
  const shown = await run('lease', 'show', number);
  t.regex(
    shown.text,
    new RegExp(`^lease ${number} of 60 s, [\\d.]+ s left\nkey "a b"\nlock door\n$`),
  );
  const keeping = start('lease', 'keep-alive', number, kept.text.trim());
  await keeping.says(new RegExp(`lease ${number} renewed for 60 s\nlease .* renewed for 10 s`));
  const listed = await run('lease', 'list');
  t.is(listed.text.match(/^lease \d+ of /gm)?.length, 2);
  t.deepEqual(await run('lease', 'revoke', kept.text.trim(), '999'), {
    code: 0,
    text: '1\n',
  });
  const over = await keeping.ended();
  t.is(over.code, 1);
  t.regex(over.text, new RegExp(`lease ${kept.text.trim()} has expired, was revoked`));
  const once = await run('lease', 'keep-alive', '--once', number);
  t.deepEqual(once, { code: 0, text: `lease ${number} renewed for 60 s\n` });
  const stopped = start('lease', 'keep-alive', number);
  await stopped.says(/renewed for/);
  stopped.child.kill('SIGINT');
  t.is((await stopped.ended()).code, 0);
  await run('lease', 'revoke', number);
  t.is((await ask('GET', '/v1/kv/a%20b')).status, 404);
  t.is((await run('lease', 'show', number)).code, 1);
});
