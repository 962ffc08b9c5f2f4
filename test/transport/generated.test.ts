import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import test from 'ava';

test('the generator rewrites its output only after the proto files or the output have changed', t => {
  const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-types-'));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  cpSync('proto', join(cwd, 'proto'), { recursive: true });
  const proto = join(cwd, 'proto/client.proto');
  const schema = join(cwd, 'src/transport/generated/schema.ts');
  const addedType = join(cwd, 'src/transport/generated/gossipraft/Added.ts');
  const run = () =>
    spawnSync(process.execPath, [resolve('scripts/generate-proto.js')], { cwd, encoding: 'utf8' });
  const generate = (): void => {
    t.like(run(), { status: 0, stderr: '' });
  };

  appendFileSync(proto, 'message Added { string name = 1; }\n');
  generate();
  t.true(existsSync(addedType));
  t.true(readFileSync(schema, 'utf8').includes('"Added"'));

  const { mtimeMs } = statSync(schema);
  generate();
  t.is(statSync(schema).mtimeMs, mtimeMs, 'unchanged input rewrites nothing');

  rmSync(addedType);
  generate();
  t.true(existsSync(addedType), 'a deleted file is restored');

  writeFileSync(proto, 'message {');
  const { status, stderr } = run();
  t.is(status, 1);
  t.regex(stderr, /^cannot generate .*client\.proto, line 1/);

  cpSync('proto/client.proto', proto);
  generate();
  t.false(existsSync(addedType), 'the type of a removed message is deleted');
  t.is(readFileSync(schema, 'utf8'), readFileSync('src/transport/generated/schema.ts', 'utf8'));
});

test('the generator says to run npm ci in a clone without dependencies', t => {
  const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-clone-'));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  for (const path of ['package.json', 'scripts/generate-proto.js']) cpSync(path, join(cwd, path));
  const { status, stderr } = spawnSync(process.execPath, ['scripts/generate-proto.js'], {
    cwd,
    encoding: 'utf8',
  });
  t.is(status, 1);
  t.regex(stderr, /run "npm ci" first/);
});
