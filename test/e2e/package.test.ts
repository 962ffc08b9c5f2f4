import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { build } from 'esbuild';
import { startCluster } from '../../src/testing/index.ts';
import { readSources } from '../architecture/sources.ts';
import { captureAll, pages } from '../docs/pages.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { InstalledPackage } from '../fixtures/installed-package.ts';
import { until } from '../fixtures/until.ts';

const program = `
import { connect, TextKeys, KeyValueError } from 'gossip-raft/client';
import { loadConfiguration, version } from 'gossip-raft';

const client = connect();
const keys = new TextKeys(client, { timeoutMs: 5000 });
await keys.set('greeting', 'hello');
const value = await keys.get('greeting');
const problem = await keys.get('').catch(error => error);
const { nodes } = loadConfiguration('cluster-configuration.json');
client.close();
console.log(value, problem instanceof KeyValueError, Object.keys(nodes).join(), version);
`;
/** The program in TypeScript, with one deliberate type error that the compiler must report. */
const typedProgram = `${program
  .replace(/^.*\.catch\(.*$/m, 'const problem: unknown = undefined;')
  .replace('console.log(value,', 'const text: string | undefined = value;\nconsole.log(text,')}
// @ts-expect-error: the value is a text.
await keys.set('greeting', 7);
`;
/** Uses the remaining entry points. The compiler also checks all of their declaration files. */
const typedMachine = `
import { createClient } from 'gossip-raft/client';
import { Queue } from 'gossip-raft/jobs';
import { defineMachine } from 'gossip-raft/machine';
import { simulateMachine, startCluster } from 'gossip-raft/testing';

const counter = defineMachine({
  name: 'counter',
  version: 1,
  initial: { count: 0 },
  commands: { add: (state, by: number) => (state.count += by) },
});
const { endpoints } = await startCluster({ machines: [new URL(import.meta.url)] });
const { commands } = createClient({ endpoints }).machine(counter);
const count: number = await commands.add(1);
await new Queue(endpoints[0] ?? '', 'mail').add('welcome', { count });
// @ts-expect-error: the input is a number.
await commands.add('one');

await simulateMachine(counter, {
  commands: { add: (random, state) => random.integer(0, state.count) },
  invariant: state => state.count >= 0,
});
// @ts-expect-error: the input is a number.
await simulateMachine(counter, { commands: { add: () => 'one' }, invariant: () => true });
`;
const compilerOptions = {
  module: 'NodeNext',
  target: 'ES2023',
  lib: ['ES2023'],
  types: ['node'],
  strict: true,
  noEmit: true,
};

/** Sends SIGINT to the whole process group, as Ctrl-C in a terminal does. */
async function interrupt(child: ChildProcess): Promise<void> {
  const hasEnded = child.exitCode !== null || child.signalCode !== null;
  if (hasEnded || child.pid === undefined) return;
  const exited = once(child, 'exit');
  process.kill(-child.pid, 'SIGINT');
  await exited;
}

const run = promisify(execFile);
const cleanups: (() => void)[] = [];
const installed = new InstalledPackage({ teardown: cleanup => cleanups.push(cleanup) });
const { folder } = installed;
test.after.always(() => {
  for (const cleanup of cleanups) cleanup();
});

// These programs import the package by name, so in the project they use the installed one.
cpSync('docs/examples', folder, { recursive: true });
for (const name of ['check-examples.js', 'bundled-program.js', 'until.js']) {
  cpSync(join('dist/test/fixtures', name), join(folder, name));
}

/** Runs a program, checks that it prints no warning or error, and returns its output. */
async function runQuietly(t: ExecutionContext, cwd: string, node: string, ...args: string[]) {
  const { stdout, stderr } = await run(node, args, { cwd, timeout: 240_000 });
  t.is(stderr, '');
  return stdout;
}

test.serial('the npm tarball contains the changelog and every page that a message cites', t => {
  const cited = readSources('src')
    .flatMap(({ text }) => text.split('\n'))
    .filter(line => !/^\s*(\/\/|\/?\*)/.test(line))
    .flatMap(line => line.match(/docs\/[\w/-]+\.md/g) ?? []);
  t.true(cited.includes('docs/reference/http-api.md'));
  t.deepEqual(
    ['CHANGELOG.md', ...cited].filter(page => !installed.files.includes(page)),
    [],
  );
});

test.serial('the npm tarball contains every file to which its pages link', t => {
  const targets = pages.flatMap(({ path, text }) =>
    captureAll(text, /\]\(([\w./-]+)[#)]/g).map(link => join(dirname(path), link)),
  );
  t.true(targets.includes('docs/images/console.png'));
  t.deepEqual([...new Set(targets.filter(target => !installed.files.includes(target)))], []);
});

test.serial(
  'the npm tarball provides a working CLI and SDK when installed in an empty project',
  async t => {
    const allowedFiles =
      /^(package\.json|(README|CHANGELOG|CONTRIBUTING|SECURITY)\.md|LICENSE|docs\/[\w/-]+\.(md|mjs|svg|png)|scripts\/(\w+\.backup\.yaml|[\w-]+-backup\.service|helm\/gossip-raft\/values\.yaml)|proto\/[\w-]+\.proto|scripts\/monitoring\/(alerts\.yaml|dashboard\.json)|dist\/[\w-]+\.(c?js|d\.cts)|dist\/src\/.+\.(c?js|d\.ts))$/;
    t.deepEqual(
      installed.files.filter(path => !allowedFiles.test(path)),
      [],
      'the package contains no unexpected files',
    );

    const [port = 0] = await freePorts(1);
    const dev = spawn('npx', ['--no-install', 'gossip-raft', 'dev', '--port', String(port)], {
      cwd: folder,
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let output = '';
    dev.stdout.on('data', (text: Buffer) => {
      output += text.toString();
    });
    t.teardown(() => interrupt(dev));
    await until('the cluster to be ready', () => output.includes('ready in'));
    for (const name of [
      'cluster-configuration.json',
      '.gossip-raft/n0/metadata.json',
      '.gossip-raft/logs/n0.log',
    ]) {
      t.true(existsSync(join(folder, name)), `${name} is in the working directory`);
    }
    t.regex(
      await (await fetch(`http://127.0.0.1:${port}/ui/console.js`)).text(),
      /Replication tree/,
    );
    t.is(installed.run('npx', '--no-install', 'gossip-raft', 'kv', 'SET', 'a', 'b'), 'OK\n');

    installed.write('program.js', program);
    const version = installed.run('npx', '--no-install', 'gossip-raft', '--version').split(' ')[0];
    t.is(installed.run(process.execPath, 'program.js'), `hello true n0,n1,n2 ${version}\n`);

    await interrupt(dev);
    await until('the gateway to stop', () => output.includes('client  stopped'));
    t.false(
      existsSync(join(folder, 'node_modules/gossip-raft/.gossip-raft')),
      'no data is written to node_modules',
    );
  },
);

test.serial("TypeScript 6 and 7 compile a program with only the package's own dependencies", t => {
  installed.write('program.ts', typedProgram);
  installed.write('machine.ts', typedMachine);
  const files = ['program.ts', 'machine.ts'];
  installed.write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
  for (const name of ['tsc', 'tsc6']) {
    const compiler = resolve('node_modules/.bin', name);
    t.notThrows(() => execFileSync(compiler, { cwd: folder, stdio: 'inherit' }), name);
  }
});

test.serial('a CommonJS TypeScript project compiles with each module setting', t => {
  const body = typedMachine
    .replace('import.meta.url', "''")
    .replace('const counter', 'export async function main() {\n$&');
  installed.write('commonjs.cts', `export { loadConfiguration } from 'gossip-raft';${body}}`);
  for (const settings of [
    { module: 'CommonJS', moduleResolution: 'Node10', ignoreDeprecations: '6.0' },
    { module: 'Node16' },
    { module: 'NodeNext' },
  ]) {
    const project = {
      compilerOptions: { ...compilerOptions, ...settings },
      files: ['commonjs.cts'],
    };
    installed.write('tsconfig.json', JSON.stringify(project));
    const compiler = resolve('node_modules/.bin/tsc6');
    t.notThrows(() => execFileSync(compiler, { cwd: folder, stdio: 'inherit' }), settings.module);
  }
});

test.serial(
  'esbuild bundles work as ESM and CJS, over HTTP and gRPC, without node_modules',
  async t => {
    const empty = mkdtempSync(join(tmpdir(), 'gossip-raft-bundle-'));
    t.teardown(() => rmSync(empty, { recursive: true }));
    const cluster = await startCluster({ servers: 1 });
    t.teardown(() => cluster.stop());
    for (const [format, name] of [
      ['esm', 'program.mjs'],
      ['cjs', 'program.cjs'],
    ] as const) {
      const entryPoints = [join(folder, 'bundled-program.js')];
      const outfile = join(empty, name);
      const options = { entryPoints, outfile, format, bundle: true, platform: 'node' } as const;
      t.deepEqual((await build(options)).warnings, []);
      const runBundle = (target = '') => runQuietly(t, empty, process.execPath, name, target);
      t.is(await runBundle(cluster.endpoints[0]), 'stored true false\n', name);
      t.is(await runBundle(cluster.config), 'stored true true\n', name);
    }
  },
);

test.serial(
  'gossip-raft/bullmq names the version that it needs beside an older BullMQ',
  async t => {
    const bullmq = join(folder, 'node_modules/bullmq');
    mkdirSync(bullmq);
    t.teardown(() => rmSync(bullmq, { recursive: true }));
    installed.write('node_modules/bullmq/package.json', '{"version":"5.0.0"}');
    installed.write('node_modules/bullmq/index.js', '');
    for (const load of ['import', 'require']) {
      const args = ['--no-experimental-require-module', '-e', `${load}('gossip-raft/bullmq')`];
      const message = /needs BullMQ 6.2 or later, but 5.0.0/;
      await t.throwsAsync(run(process.execPath, args, { cwd: folder }), { message });
    }
  },
);

test('the example programs survive a leader failover', async t => {
  const runProgram = (name: string) => runQuietly(t, folder, process.execPath, name);
  t.is(await runProgram('check-examples.js'), 'the examples passed\n');
  const { commands } = JSON.parse(await runProgram('simulate-bank.mjs'));
  t.true(commands.transfer.succeeded > 0 && commands.transfer.threw > 0);
});
