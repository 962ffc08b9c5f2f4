import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { readServerSettings } from '../../src/config/environment.ts';
import { loadClientConfiguration, loadConfiguration } from '../../src/config/load-configuration.ts';

const node = (port: number, host = 'localhost') => ({ host, port });

/** Writes a configuration and a `.env` file into a checkout. Returns the configuration's path. */
function writeConfig(
  t: ExecutionContext,
  envContent: string | Buffer,
  fields: object = {},
): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-env-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'cluster-configuration.json');
  const nodes = { n0: node(1000), n1: node(2000), n2: node(3000, 'elsewhere') };
  writeFileSync(path, JSON.stringify({ nodes, ...fields }));
  writeFileSync(join(folder, '.env'), envContent);
  writeFileSync(join(folder, 'package.json'), '{"name":"gossip-raft"}');
  return path;
}

test('the environment overrides .env, which overrides the configuration file', t => {
  const workloads = { allow: { commands: ['sleep'] }, gatewayPort: 7000 };
  const path = writeConfig(t, 'RPC_PORT=4000\nGATEWAY_PORT=\nCOLOUR=blue\n', { workloads });
  const loadPorts = (environment: NodeJS.Dict<string>): readonly (number | undefined)[] => {
    const { nodes, workloads: loaded } = loadConfiguration(path, environment);
    return [...Object.values(nodes).map(({ port }) => port), loaded?.gatewayPort];
  };
  t.deepEqual(loadPorts({}), [4000, 4001, 4000, 7000], 'servers on one host get consecutive ports');
  t.deepEqual(loadPorts({ RPC_PORT: '5000' }), [5000, 5001, 5000, 7000]);
  t.deepEqual(loadPorts({ RPC_PORT: '', GATEWAY_PORT: '6000' }), [4000, 4001, 4000, 6000]);
});

test('setting GATEWAY_PORT enables service deployment but leaves the command allowlist empty', t => {
  const path = writeConfig(t, '');
  t.is(loadConfiguration(path, {}).workloads, undefined);
  const { workloads } = loadConfiguration(path, { GATEWAY_PORT: '9093' });
  t.like(workloads, { gatewayPort: 9093, allow: { commands: [] } });
  const demo = loadConfiguration(path, { GOSSIP_RAFT_WORKLOADS: '1' }).workloads;
  t.is(demo?.allow.commands[0], 'node');
});

test('server settings are read from .env, with paths relative to the configuration file', t => {
  const path = writeConfig(t, 'LOG_PATH=log/\nNET_IFACE=10.0.0.7\nTIME=1\nDEBUG=0\n');
  t.deepEqual(readServerSettings(path, { DEBUG: 'true' }), {
    logPath: `${join(path, '..', 'log')}/`,
    ownHost: '10.0.0.7',
    hasTimes: true,
    isDebug: true,
  });
  const { ownHost } = readServerSettings(path, { NET_IFACE: 'lo' });
  t.true(ownHost === '127.0.0.1' || ownHost === undefined, 'an interface resolves to its address');
});

test('the error for an invalid environment variable gives the expected value and says whether it came from .env or the process', t => {
  const path = writeConfig(t, 'RPC_PORT=70000\nTIME=yes\n');
  t.throws(() => loadConfiguration(path, {}), {
    name: 'StartupError',
    message: /\.env: RPC_PORT is "70000", expected a port from 1 to 65535; correct it$/,
  });
  t.throws(() => readServerSettings(path, {}), {
    message: /\.env: TIME is "yes", expected 1 or 0/,
  });
  t.throws(() => readServerSettings(path, { TIME: '1', NET_IFACE: 'no such' }), {
    message: /^the environment: NET_IFACE is "no such", expected an address/,
  });
});

test('.env settings apply regardless of byte order mark, spacing, comments and line endings', t => {
  for (const content of [
    '\ufeffTIME=1\n',
    Buffer.from('\ufeffTIME=1\r\n', 'utf16le'),
    'DEBUG=0\n  # measure\nTIME=1\n',
    'DEBUG=0\n  \nTIME=1\n',
    'A=\r\nTIME=1\r\n',
    'A=b\rTIME=1\r',
    '\texport TIME = "1" # on',
    "TIME='True'",
    'TIME=0\nTIME=1#on',
    'INHERITED\nTIME=1\nTIME',
    'TIME=1\nKEY="first\nTIME=0\nlast"',
    'A="a \\" b"\nTIME=1',
    'A="C:\\a\\"\nTIME="1"',
    Buffer.from('# grün\nTIME=1', 'latin1'),
  ]) {
    t.true(readServerSettings(writeConfig(t, content), {}).hasTimes, JSON.stringify(content));
  }
  t.true(readServerSettings(writeConfig(t, 'DEBUG=TRUE'), {}).isDebug);
  t.is(
    readServerSettings(writeConfig(t, 'LOG_PATH="/café #1"'), {}).logPath,
    resolve(tmpdir(), '/café #1'),
  );
});

test('the error for an unparsable .env file names the invalid line or the wrong encoding', t => {
  for (const [content, message] of [
    ['A=1\nTIME: 1', /\.env: line 2: expected NAME=value/],
    ['export TIME="open\nA=1', /\.env: line 1: /],
    [Buffer.from('TIME=1', 'utf16le'), /\.env is .*UTF-16 without a byte order mark/],
    [Buffer.from('LOG_PATH=grün', 'latin1'), /\.env: LOG_PATH is not valid UTF-8/],
  ] as const) {
    t.throws(() => readServerSettings(writeConfig(t, content), {}), {
      name: 'StartupError',
      message,
    });
  }
});

test("the application's lines and encoding in .env are no error unless they affect a setting", t => {
  const lines = 'MAIL_FROM="Shop" <shop@example.com>\nsource ./secrets\nTIMEOUT: 5\nA="open\n';
  for (const content of [lines, Buffer.from(lines, 'utf16le'), `A=${'b'.repeat(2 ** 20)}`]) {
    const path = writeConfig(t, content);
    t.deepEqual(loadConfiguration(path, {}).warnings, []);
    t.false(readServerSettings(path, {}).hasTimes);
  }
  t.true(readServerSettings(writeConfig(t, `${lines}TIME=1`), {}).hasTimes);
});

test('loadConfiguration warns about a misspelled variable, an invalid DEBUG value or an unexpanded $HOME in .env', t => {
  const warnings = (content: string) =>
    loadConfiguration(writeConfig(t, content), {}).warnings.join();
  t.regex(warnings('RPC_PROT=1'), /did you mean RPC_PORT/);
  t.regex(warnings('time=1'), /did you mean TIME/);
  t.regex(warnings('DEBUG=yes'), /DEBUG is ignored/);
  t.regex(warnings('LOG_PATH=$HOME/log'), /not expanded/);
  t.is(warnings('NAME=shop\nHOME=/srv\nTIME=1'), '');
});

test("in an application's folder, only the names with the prefix are settings", t => {
  const own =
    'LOG_PATH=app.log\nGATEWAY_PORT=4000\nTIME=12:00\nDEBUG=true\nRPC_PORT="1\nNET_IFACE=a b\n';
  for (const file of ['package.json', 'app.py', 'deployment.json', 'installation.json']) {
    const path = writeConfig(t, `${own}GOSSIP_RAFT_TIME=1\nGOSSIP_RAFT_RPC_PORT=5000`);
    rmSync(join(path, '../package.json'));
    writeFileSync(join(path, '..', file), '{"name":"shop","id":1}');
    const { nodes, workloads, warnings } = loadConfiguration(path, {});
    t.deepEqual([nodes['n0']?.port, workloads], [5000, undefined]);
    t.deepEqual(readServerSettings(path, {}), {
      logPath: undefined,
      ownHost: undefined,
      hasTimes: true,
      isDebug: false,
    });
    t.regex(warnings.join(), /rename it to GOSSIP_RAFT_LOG_PATH/);
    t.notRegex(warnings.join(), /TIME|DEBUG/);
    t.is(loadClientConfiguration(path).nodes['n0']?.port, 5000);
  }
});

test.serial("a short name in the process environment applies unless it is an application's", t => {
  const path = writeConfig(t, '');
  process.env['GATEWAY_PORT'] = '4000';
  t.teardown(() => delete process.env['GATEWAY_PORT']);
  const readPort = (environment?: NodeJS.Dict<string>) =>
    loadConfiguration(path, environment).workloads?.gatewayPort;
  t.is(readPort(), 4000);
  writeFileSync(join(path, '../package.json'), '{"name":"shop"}');
  t.is(readPort(), undefined);
  t.is(readPort({ GATEWAY_PORT: '5000' }), 5000, "a caller's own object is meant for the cluster");
  t.is(
    readPort({ GOSSIP_RAFT_GATEWAY_PORT: 'tcp://10.0.0.1:8000' }),
    undefined,
    'a link to a Service',
  );
  rmSync(join(path, '../package.json'));
  t.is(readPort(), 4000, 'no application is in sight');
  writeFileSync(join(path, '../.env'), 'GATEWAY_PORT=4000');
  t.is(readPort(), undefined, 'the application has loaded its .env');
});

test('a directory named .env is ignored', t => {
  const path = writeConfig(t, '');
  rmSync(join(path, '../.env'));
  mkdirSync(join(path, '../.env'));
  t.false(readServerSettings(path, {}).hasTimes);
});
