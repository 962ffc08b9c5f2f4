import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

type ExitResult = { readonly code: unknown; readonly stderr: string; readonly stdout: string };
type Case = readonly [expected: RegExp, ...flags: string[]];

/**
 * A command that takes longer is considered hung. Some commands wait five seconds for a cluster.
 */
const commandTimeoutMs = 15_000;
const concurrency = 4;

const run = (
  flags: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<ExitResult> =>
  new Promise(resolve => {
    const options = { timeout: commandTimeoutMs, env: { ...process.env, ...env } };
    execFile(process.execPath, ['dist/main.js', ...flags], options, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : (error.code ?? error.signal), stderr, stdout }),
    ).stdin?.end();
  });

/** Asserts that each command exits with code 1 or 2 and a one-line error without a stack trace. */
async function assertAllFail(t: ExecutionContext, cases: readonly Case[]): Promise<void> {
  const remainingCases = [...cases];
  const work = async (): Promise<void> => {
    for (let next = remainingCases.shift(); next !== undefined; next = remainingCases.shift()) {
      const [expected, ...flags] = next;
      const { code, stderr } = await run(flags);
      const commandLine = flags.join(' ');
      t.true(code === 1 || code === 2, `${commandLine}: exit code ${code}, ${stderr}`);
      t.regex(stderr, /^[^\n]+\n$/, commandLine);
      t.notRegex(stderr, /\bat .*:\d+:\d+|node:internal/, commandLine);
      t.regex(stderr, expected, commandLine);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}

test.serial(
  'the CLI prints a one-line error and exits with a non-zero code when its arguments are invalid',
  async t => {
    const cluster = await TestCluster.create(t, { count: 1 });
    const validConfigPath = join(cluster.folder, 'n0.json');
    const write = (name: string, text: string): string => {
      const path = join(cluster.folder, name);
      writeFileSync(path, text);
      return path;
    };
    const port = JSON.parse(readFileSync(validConfigPath, 'utf8')).nodes.n0.port as number;
    const blocker = createServer().listen(port, '127.0.0.1');
    t.teardown(() => blocker.close());
    const flags = ['--config', validConfigPath];
    const unusedPath = join(cluster.folder, 'unused');
    await assertAllFail(t, [
      [/unknown command 'nope'/, 'nope'],
      [/unknown command 'sever' \(Did you mean server\?\)/, 'sever', 'n0'],
      [/unknown option '--nope'/, 'server', 'n0', '--nope'],
      [/missing server name; for example: gossip-raft server n0/, 'server', ...flags],
      [/too many arguments.* but got 2$/m, 'server', 'n0', 'n1', ...flags],
      [/no server "n7" in .*; it lists n0/, 'server', 'n7', ...flags],
      [/no server "constructor" in/, 'server', 'constructor', ...flags],
      [/no server "__proto__" in/, 'server', '__proto__', ...flags],
      [/no server "\.\.\/x" in/, 'server', '../x', ...flags],
      [/no server "" in/, 'server', '', ...flags],
      [/'xml' is invalid.*text, json/, 'server', 'n0', '--log-format', 'xml', ...flags],
      [/no such file/, 'server', 'n0', '--config', '/nowhere.json'],
      [/not a regular file/, 'server', 'n0', '--config', cluster.folder],
      [/not a regular file/, 'server', 'n0', '--config', '/dev/zero'],
      [/Expected a path/, 'server', 'n0', '--config', ''],
      [/is not JSON/, 'server', 'n0', '--config', write('a.json', '{')],
      [/b\.json is binary/, 'server', 'n0', '--config', write('b.json', '\0\u0001')],
      [
        /nodes\.n0\.port: expected/,
        'server',
        'n0',
        '--config',
        write('e.json', '{"nodes":{"n0":{"host":"x"}}}'),
      ],
      [/larger than 1048576 bytes/, 'kv', '--config', write('c.json', ' '.repeat(1_048_577))],
      [/the document: expected an object/, 'dev', '--config', write('d.json', '[]')],
      [/\/proc\/x.* cannot be used/, 'server', 'n0', '--data-dir', '/proc/x', ...flags],
      [/cannot be used/, 'server', 'n0', '--data-dir', '/dev/null/x', ...flags],
      [/cannot be used/, 'server', 'n0', '--data-dir', validConfigPath, ...flags],
      [/Expected a path/, 'server', 'n0', '--data-dir', '', ...flags],
      [/the port is in use/, 'server', 'n0', ...flags],
      [/the port is in use/, 'client', String(port), ...flags],
      [/from 0 to 65535/, 'client', '99999', ...flags],
      [/from 0 to 65535/, 'client', 'x', ...flags],
      [/from 0 to 65535/, 'client', '1e3', ...flags],
      [/cannot listen on 192\.0\.2\.7/, 'client', '0', '--host', '192.0.2.7', ...flags],
      [/from 0 to 65535/, 'dev', '--port', '-1', ...flags],
      [/the port is in use/, 'dev', '--port', String(port), ...flags],
      [/expected a URL like/, 'bench', '--url', 'nope'],
      [/expected a URL like/, 'bench', '--url', 'ftp://127.0.0.1'],
      [/cannot be reached/, 'bench', '--url', 'http://127.0.0.1:1'],
      [/from 1 to 10000/, 'bench', '--clients', '0'],
      [/from 1 to 86400/, 'bench', '--seconds', 'x'],
      [/'strong' is invalid/, 'bench', '--read', 'strong'],
      [/at least 1/, 'simulate', '--seeds', '0'],
      [/at least 0/, 'simulate', '--seed', '1.5'],
      [/missing backup file/, 'restore', ...flags],
      [/backup file .* does not exist/, 'restore', '/nowhere', '--data-dir', unusedPath, ...flags],
      [
        /cannot be read|is corrupt|is not a backup/,
        'restore',
        validConfigPath,
        '--data-dir',
        '/proc/x',
        ...flags,
      ],
      [/no server "n9"/, 'restore', validConfigPath, '--server', 'n9', ...flags],
      [/cannot be read \(ENOENT\)/, 'restore', '--from-text', '/nowhere', ...flags],
      [/not both/, 'restore', validConfigPath, '--from-text', validConfigPath, ...flags],
      [/line 1 of .* cannot be read/, 'restore', '--from-text', validConfigPath, ...flags],
      [/already exists/, 'backup', validConfigPath, ...flags],
      [/missing required argument/, 'recover', ...flags],
      [/directory .* does not exist/, 'recover', '/nowhere', '--dry-run', ...flags],
      [/is not a directory; pass/, 'recover', validConfigPath, '--yes', ...flags],
      [/contains no server data; pass/, 'recover', cluster.folder, '--yes', ...flags],
      [/missing required argument/, 'export', '/nowhere'],
      [/directory .* does not exist/, 'export', '/nowhere', join(cluster.folder, 'x.jsonl')],
      [/is not a directory; pass/, 'export', validConfigPath, join(cluster.folder, 'x.jsonl')],
      [/contains no server data/, 'export', cluster.folder, join(cluster.folder, 'x.jsonl')],
      [/lists no server "n3"; pass its address/, 'member', 'add', 'n3', ...flags],
      [/expected an address/, 'member', 'add', 'n3', 'nope', ...flags],
      [/expected an address/, 'member', 'add', 'n3', 'host:0', ...flags],
      [/expected a name of letters/, 'member', 'add', 'a/b', 'localhost:1', ...flags],
      [/lists no server "constructor"/, 'member', 'add', 'constructor', ...flags],
      [/requires --with/, 'member', 'replace', 'n0', '--address', 'localhost:1', ...flags],
      [/cannot replace itself/, 'member', 'replace', 'n0', '--with', 'n0', ...flags],
      [/from 1 to 86400/, 'member', 'remove', 'n0', '--timeout', '0', ...flags],
      [/from 1 to 31536000/, 'lease', 'grant', '0', ...flags],
      [/at least 1/, 'lease', 'show', 'seven', ...flags],
      [/at least 1/, 'lease', 'revoke', '7', '0', ...flags],
      [/missing required argument 'leases'/, 'lease', 'keep-alive', ...flags],
      [/missing required argument 'command'/, 'lock', 'door', ...flags],
      [/from 1 to 86400/, 'lock', 'door', '--ttl', '0', ...flags, '--', 'true'],
      [/unknown command "FOO"; expected one of SET/, 'kv', 'FOO', ...flags],
      [/usage: GET key/, 'kv', 'GET', ...flags],
      [/usage: SET key value/, 'kv', 'SET', 'a', ...flags],
      [/a key must have 1 to/, 'kv', 'GET', '', ...flags],
      [/amount must be an integer/, 'kv', 'INCR', 'a', 'x', ...flags],
    ]);
  },
);

test.serial(
  'commands fail promptly with a one-line error when the cluster is unreachable',
  async t => {
    const [port = 0] = await freePorts(1);
    const cluster = await TestCluster.create(t, { count: 1 });
    const config = join(cluster.folder, 'away.json');
    writeFileSync(config, JSON.stringify({ nodes: { n0: { host: 'localhost', port } } }));
    const flags = ['--config', config];
    await assertAllFail(t, [
      [/no leader was found in time/, 'kv', 'GET', 'a', ...flags],
      [/no leader was found in time/, 'kv', 'SET', 'a', 'b', ...flags],
      [/no cluster member is reachable/, 'member', 'list', ...flags],
      [/no cluster member is reachable/, 'member', 'remove', 'n0', ...flags],
      [/no leader was found in time/, 'leader', 'transfer', ...flags],
      [/no leader was found in time/, 'backup', join(cluster.folder, 'x.backup'), ...flags],
    ]);
  },
);

test.serial(
  'commands that the cluster rejects give a one-line error and change nothing',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const flags = ['--config', join(cluster.folder, 'n0.json')];
    t.deepEqual(await run(['kv', 'SET', 'word', 'hello', ...flags]), {
      code: 0,
      stdout: 'OK\n',
      stderr: '',
    });
    await assertAllFail(t, [
      [/the stored value is not a number/, 'kv', 'INCR', 'word', ...flags],
      [/member not found: there is no n9, only n0/, 'member', 'remove', 'n9', ...flags],
      [/member not found: there is no n9, only n0/, 'member', 'replace', 'n9', ...flags],
      [/n0 is still running .*--force/, 'member', 'replace', 'n0', ...flags],
      [/n9/, 'leader', 'transfer', 'n9', ...flags],
      [/would|cannot|last|majority/, 'member', 'remove', 'n0', ...flags],
      [/cannot be written/, 'backup', '/proc/x', ...flags],
      [/the store is not empty/, 'restore', '--from-text', write(cluster, 'SET a b 1\n'), ...flags],
    ]);
    t.is((await run(['kv', 'GET', 'word', ...flags])).stdout, 'hello\n');
  },
);

function write(cluster: TestCluster, text: string): string {
  const path = join(cluster.folder, 'logs.txt');
  writeFileSync(path, text);
  return path;
}

test.serial(
  '--version prints the version, and GOSSIP_RAFT_CONFIG selects the configuration file',
  async t => {
    const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
    const { stdout } = await run(['--version']);
    t.is(stdout, `${version} (feature level ${supportedFeatureLevel})\n`);
    const { stderr } = await run(['server', 'n0'], { GOSSIP_RAFT_CONFIG: '/nowhere.json' });
    t.regex(stderr, /\/nowhere\.json: no such file/);
  },
);
