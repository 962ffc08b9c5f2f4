import { execFileSync } from 'node:child_process';
import {
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import test from 'ava';

const root = realpathSync(mkdtempSync(join(tmpdir(), 'gossip-raft-code-cache-')));
test.after.always(() => rmSync(root, { recursive: true }));

const codeCacheUrl = new URL('../../../src/cli/startup/code-cache.js', import.meta.url);
const program = `
  import { requireWithCodeCache } from '${codeCacheUrl}';
  const { exports, saveCache } = requireWithCodeCache(...process.argv.slice(1));
  process.stdout.write(String(await exports()));
  saveCache();`;

/** Writes a program with one dependency. Each `run` is a new process, because V8 caches in memory. */
function createProgram(dependency = 'module.exports = () => 1;', name = 'dependency.cjs') {
  const folder = mkdtempSync(join(root, 'program-'));
  const directory = join(folder, 'cache');
  const write = (source: string, file = name) => writeFileSync(join(folder, file), source);
  write(dependency);
  writeFileSync(
    join(folder, 'main.cjs'),
    `const loaded = require('./${name}'); module.exports = loaded.default ?? loaded;`,
  );
  const args = ['--input-type=module', '--eval', program, join(folder, 'main.cjs'), directory];
  return {
    directory,
    write,
    run: (env = {}) => execFileSync(process.execPath, args, { env, encoding: 'utf8' }),
    getCachePath: () => join(directory, readdirSync(directory).join()),
  };
}

test('the first load writes the cache, and the second leaves it unchanged', t => {
  const { run, getCachePath } = createProgram();
  t.is(run(), '1');
  const { mtimeMs } = statSync(getCachePath());
  t.is(run(), '1');
  t.is(statSync(getCachePath()).mtimeMs, mtimeMs);
});

test('a cache from a CPU with other features is used, and one from other V8 flags is not', t => {
  const { run, directory, getCachePath } = createProgram();
  run();
  renameSync(getCachePath(), getCachePath().replace(/\d+\.bin$/, '0.bin'));
  t.is(run(), '1');
  t.is(readdirSync(directory).length, 1);
  t.is(run({ NODE_OPTIONS: '--stack-trace-limit=7' }), '1');
  t.is(readdirSync(directory).length, 2);
});

test('a changed dependency of the same length runs its new code', t => {
  const { run, write } = createProgram();
  run();
  write('module.exports = () => 2;');
  t.is(run(), '2');
});

test('runs that load different dependencies on demand share one cache', t => {
  const { run, write, getCachePath } = createProgram();
  write('module.exports = () => require(process.env.PART);', 'main.cjs');
  for (const name of ['a', 'b']) write(`module.exports = '${name}';`, `${name}.cjs`);
  const runBoth = () => [run({ PART: './a.cjs' }), run({ PART: './b.cjs' })];
  t.deepEqual(runBoth(), ['a', 'b']);
  const { mtimeMs } = statSync(getCachePath());
  t.deepEqual(runBoth(), ['a', 'b']);
  t.is(statSync(getCachePath()).mtimeMs, mtimeMs);
  for (const name of [`${sep}a.cjs`, `${sep}b.cjs`])
    t.true(readFileSync(getCachePath()).includes(name));
});

test('a new version of the program drops the entries of the old one', t => {
  const { run, write, getCachePath } = createProgram();
  run();
  write('module.exports = () => 2;', 'main.cjs');
  t.is(run(), '2');
  t.false(readFileSync(getCachePath()).includes('dependency.cjs'));
});

test('root writes no cache for the program of another user', t => {
  const { run, directory } = createProgram();
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) chownSync(join(directory, '../main.cjs'), 1, 1);
  t.is(run(), '1');
  t.is(existsSync(directory), !isRoot);
});

const corruptions: Record<string, (bytes: Buffer) => Buffer> = {
  empty: () => Buffer.alloc(0),
  truncated: bytes => bytes.subarray(0, -100),
  'partly zeroed': bytes => bytes.fill(0, bytes.length - 200, bytes.length - 20),
};
for (const [name, corrupt] of Object.entries(corruptions)) {
  test(`a cache that is ${name} is replaced`, t => {
    const { run, getCachePath } = createProgram();
    run();
    const corruptBytes = corrupt(readFileSync(getCachePath()));
    writeFileSync(getCachePath(), corruptBytes);
    t.is(run(), '1');
    t.false(readFileSync(getCachePath()).equals(corruptBytes));
  });
}

test('a program runs if its cache cannot be written', t => {
  const { run, directory } = createProgram();
  writeFileSync(directory, 'not a directory');
  t.is(run(), '1');
});

for (const env of [{ NODE_DISABLE_COMPILE_CACHE: '1' }, { NODE_OPTIONS: '--enable-source-maps' }]) {
  test(`no cache is written with ${JSON.stringify(env)}`, t => {
    const { run, directory } = createProgram();
    t.is(run(env), '1');
    t.false(existsSync(directory));
  });
}

for (const [kind, source, name] of [
  ['is an ES module', "export default () => '/';", 'dependency.mjs'],
  ['is an ES module by its syntax only', "export default () => '/';", 'dependency.js'],
  ['calls import()', "module.exports = async () => (await import('node:path')).posix.sep;"],
  ['has a shebang', "#!/usr/bin/env node\nmodule.exports = () => '/';"],
  ['ends in a comment', "module.exports = () => '/'; // end"],
]) {
  test(`a dependency that ${kind} loads with and without a cache`, t => {
    const { run } = createProgram(source, name);
    t.deepEqual([run(), run()], ['/', '/']);
  });
}
