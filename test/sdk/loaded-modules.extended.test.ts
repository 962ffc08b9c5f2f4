import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import test from 'ava';
import * as sdk from '../../src/sdk/client.ts';
import * as jobs from '../../src/sdk/jobs/index.ts';
import { captureAll } from '../docs/pages.ts';

const run = promisify(execFile);

/** Runs a program in a new process, and lists the files that it loaded. */
async function listLoadedFiles(program: string, ...flags: readonly string[]): Promise<string[]> {
  const report = `
    const session = new (await import('node:inspector')).Session();
    session.connect();
    session.on('Debugger.scriptParsed', ({ params }) => console.log(params.url));
    session.post('Debugger.enable');`;
  const source = `import assert from 'node:assert/strict';${program}${report}`;
  const options = [...flags, '--input-type=module', '--eval', source];
  const { stdout } = await run(process.execPath, options);
  return stdout.split('\n').flatMap(url => /(?:node_modules|dist\/src)\/.*/.exec(url) ?? []);
}

const listPackages = (files: readonly string[]): string[] =>
  [
    ...new Set(files.flatMap(file => /^node_modules\/((?:@.+?\/)?.+?)\//.exec(file)?.[1] ?? [])),
  ].sort((a, b) => a.localeCompare(b));

/** The program talks to a stub of the gateway, which rejects every request. */
const withGateway = (program: string): string => `
  const { createServer } = await import('node:http');
  const gateway = createServer((_, response) => response.writeHead(403).end('{}'));
  await new Promise(resolve => gateway.listen(0, '127.0.0.1', resolve));
  const url = 'http://127.0.0.1:' + gateway.address().port;
  ${program}
  gateway.close().closeAllConnections();`;

const lightPackages = ['eventsource-parser', 'p-limit', 'yocto-queue'];
const serverModules =
  /^dist\/src\/(client|transport|config|consensus|host|server|storage|gateway|orchestrator)\//;

test('gossip-raft/client over HTTP loads no gRPC, schema library, state machine or server code', async t => {
  const files = await listLoadedFiles(
    withGateway(`
      const { createClient } = await import('gossip-raft/client');
      const client = createClient({ endpoints: [url] });
      await assert.rejects(client.kv.put('key', 'value'));
      await client.close();`),
  );
  t.true(files.includes('dist/src/sdk/client.js'));
  t.deepEqual(listPackages(files), lightPackages);
  t.deepEqual(
    files.filter(file => serverModules.test(file) || file.startsWith('dist/src/machines/')),
    [],
  );
});

test('gossip-raft/jobs over HTTP loads no gRPC or server code', async t => {
  const files = await listLoadedFiles(
    withGateway(`
      const { Queue } = await import('gossip-raft/jobs');
      await assert.rejects(new Queue(url, 'mail').add('welcome', {}));`),
  );
  t.deepEqual(listPackages(files), [...lightPackages, 'zod']);
  t.deepEqual(
    files.filter(file => serverModules.test(file) || file.endsWith('runtime/registry.js')),
    [],
  );
});

const usesGrpc = `
  import * as sdk from 'gossip-raft/client';
  import * as jobs from 'gossip-raft/jobs';
  const client = jobs.connect();
  assert.ok(client instanceof sdk.ClusterClient);
  assert.ok(!({} instanceof sdk.ClusterClient));
  assert.equal(sdk.ClusterClient.prototype, Object.getPrototypeOf(client));

  class Settings extends sdk.TextKeys {}
  const settings = new Settings(client, { timeoutMs: 1 });
  assert.ok(settings instanceof Settings && settings instanceof sdk.TextKeys);
  assert.ok(!(new sdk.TextKeys(client, { timeoutMs: 1 }) instanceof Settings));

  await assert.rejects(settings.get(''), sdk.KeyValueError);
  assert.throws(() => new sdk.ClusterClient({}), jobs.InvalidArgumentError);
  assert.throws(() => sdk.connect({ config: 'missing.json' }), sdk.StartupError);
  client.close();
  await assert.rejects(settings.get('key'), jobs.ClusterError);`;

test('connect() loads gRPC synchronously, and classes keep their identity across entry points', async t => {
  t.true(listPackages(await listLoadedFiles(usesGrpc)).includes('@grpc/grpc-js'));
});

test('connect() uses the CommonJS build where require() cannot load ES modules', async t => {
  const files = await listLoadedFiles(usesGrpc, '--no-experimental-require-module');
  t.true(files.includes('dist/src/sdk/grpc-commonjs.cjs'));
});

test('the CommonJS build contains no copy of an exported error class', t => {
  const build = readFileSync('dist/src/sdk/grpc-commonjs.cjs', 'utf8');
  const classes = captureAll(build, /^var (\w+?)\d* = class\b.* extends /gm);
  t.true(classes.includes('MalformedBytes'));
  const exported = [...Object.keys(sdk), ...Object.keys(jobs)];
  t.deepEqual(
    classes.filter(name => exported.includes(name)),
    [],
  );
});

test('connect() works while an import() of the modules that it needs is pending', async t => {
  const program = `
    import { connect } from 'gossip-raft/client';
    const pending = import('gossip-raft');
    await new Promise(resolve => setTimeout(resolve, 30));
    connect().close();
    assert.equal(typeof (await pending).runServer, 'function');`;
  await t.notThrowsAsync(listLoadedFiles(program));
});
