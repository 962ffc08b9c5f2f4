import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { parseConfiguration } from '../../src/config/cluster-configuration.ts';
import { hashMembers, loadConfiguration } from '../../src/config/load-configuration.ts';
import { checkFlawedFile, flawedFiles } from './flawed-files.ts';

const node = { host: 'localhost', port: 50_051 };

test('the bundled cluster-configuration.json loads without warnings, and a configuration with only "nodes" gets default settings', t => {
  const bundledConfig = loadConfiguration('cluster-configuration.json');
  t.deepEqual(Object.keys(bundledConfig.nodes), ['n0', 'n1', 'n2']);
  t.deepEqual(bundledConfig.warnings, []);
  const parsed = parseConfiguration({ nodes: { n0: node } });
  t.like(parsed, {
    type: 'valid',
    configuration: { clusterName: 'gossip-raft', dataDirectory: './data' },
  });
});

/** Builds `nodes` with the given numbers of voters and non-voters. */
const listServers = (voterCount: number, nonVoterCount: number) =>
  Object.fromEntries(
    Array.from({ length: voterCount + nonVoterCount }, (_, index) => [
      `n${index}`,
      { ...node, port: 1 + index, voter: index < voterCount },
    ]),
  );

test('the members hash of a file with only voters is that of 0.3.0, and a non-voter changes it', t => {
  const hash = (voterCount: number, nonVoterCount: number): string => {
    const parsed = parseConfiguration({ nodes: listServers(voterCount, nonVoterCount) });
    return parsed.type === 'valid' ? hashMembers(parsed.configuration) : t.fail(parsed.problem);
  };
  t.is(hash(3, 0), 'fd9fc5705fdbb736');
  t.not(hash(2, 1), hash(3, 0));
  t.not(hash(31, 224), hash(30, 225));
});

const invalidCases: readonly (readonly [string, unknown, string, RegExp])[] = [
  ['a non-object document', 7, '', /expected an object/],
  ['a missing server list', {}, 'nodes', /expected an object of servers/],
  ['an empty server list', { nodes: {} }, 'nodes', /at least one server/],
  ['only non-voters', { nodes: listServers(0, 3) }, 'nodes', /at least one voter/],
  ['32 voters', { nodes: listServers(32, 0) }, 'nodes', /at most 31 voters, got 32/],
  ['256 servers', { nodes: listServers(5, 251) }, 'nodes', /at most 255 servers, got 256/],
  [
    'a quoted voter flag',
    { nodes: { n0: { ...node, voter: 'false' } } },
    'nodes.n0.voter',
    /true or false/,
  ],
  [
    'a negative priority',
    { nodes: { n0: { ...node, priority: -1 } } },
    'nodes.n0.priority',
    /0 to 1000/,
  ],
  [
    'a fractional priority',
    { nodes: { n0: { ...node, priority: 0.5 } } },
    'nodes.n0.priority',
    /0 to 1000/,
  ],
  [
    'a quoted priority',
    { nodes: { n0: { ...node, priority: '2' } } },
    'nodes.n0.priority',
    /0 to 1000/,
  ],
  [
    'a huge priority',
    { nodes: { n0: { ...node, priority: 1001 } } },
    'nodes.n0.priority',
    /0 to 1000/,
  ],
  ['a non-numeric port', { nodes: { n0: { ...node, port: 'x' } } }, 'nodes.n0.port', /port number/],
  [
    'a port above 65535',
    { nodes: { n0: { ...node, port: 70_000 } } },
    'nodes.n0.port',
    /1 to 65535/,
  ],
  ['a missing host', { nodes: { n0: { port: 1 } } }, 'nodes.n0.host', /host name/],
  ['a server name with a slash', { nodes: { 'a/b': node } }, 'nodes.a/b', /letters, digits/],
  ['a duplicate address', { nodes: { n0: node, n1: node } }, 'nodes.n1.port', /already used by n0/],
  [
    'one port on both localhost and 127.0.0.1',
    { nodes: { n0: node, n1: { ...node, host: '127.0.0.1' } } },
    'nodes.n1.port',
    /127\.0\.0\.1:50051 is already used by n0/,
  ],
  [
    'a misspelled limit',
    { nodes: { n0: node }, limits: { transactionMaxCots: 1 } },
    'limits',
    /did you mean "transactionMaxCost"/,
  ],
  [
    'a misspelled timing',
    { nodes: { n0: node }, timing: { electionMS: 1 } },
    'timing',
    /did you mean "electionMs"/,
  ],
  [
    'a misspelled required field',
    { nodes: { n0: { host: 'a', prot: 1 } } },
    'nodes.n0',
    /did you mean "port"/,
  ],
  ['a misplaced limit', { nodes: { n0: node }, transactionMaxCost: 1 }, '', /belongs in "limits"/],
  [
    'an invented limit',
    { nodes: { n0: node }, retention: { days: 1 } },
    'retention',
    /one of entriesMaxBytes, entriesMaxHours/,
  ],
  ['an unknown field', { nodes: { n0: node }, colour: 1 }, '', /unknown field "colour"/],
  [
    'an unknown timing profile',
    { nodes: { n0: node }, timing: 'slow' },
    'timing',
    /"fast", "default"/,
  ],
  [
    'a leader lease shorter than two heartbeat intervals',
    { nodes: { n0: node }, timing: { profile: 'classroom', leaseMs: 1500 } },
    'timing.leaseMs',
    /at least 2 heartbeats of 1000 ms/,
  ],
  [
    'a leader lease longer than two election timeouts',
    { nodes: { n0: node }, timing: { leaseMs: 2001 } },
    'timing.leaseMs',
    /at most twice the election timeout of 1000 ms/,
  ],
  [
    'an election timeout shorter than three heartbeats',
    { nodes: { n0: node }, timing: { heartbeatMs: 400, electionMs: 1000, leaseMs: 900 } },
    'timing.electionMs',
    /at least 3 heartbeats/,
  ],
];
for (const [title, value, field, problem] of invalidCases) {
  test(`parseConfiguration rejects ${title} and names the field`, t => {
    const parsed = parseConfiguration(value);
    if (parsed.type === 'valid') t.fail('the invalid configuration was accepted');
    else {
      t.is(parsed.field, field);
      t.regex(parsed.problem, problem);
    }
  });
}

test('loadConfiguration warns when num_nodes differs from the number of listed servers, and rejects a malformed or missing file', t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-config-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'c.json');
  writeFileSync(path, JSON.stringify({ num_nodes: 5, nodes: { n0: node } }));
  t.deepEqual(loadConfiguration(path).warnings, [
    `${path}: line 1, column 2: num_nodes is 5, but nodes lists 1 server; using nodes`,
  ]);
  writeFileSync(path, '{"nodes": ');
  t.throws(() => loadConfiguration(path), { name: 'StartupError', message: /c\.json is not JSON/ });
  t.throws(() => loadConfiguration(join(folder, 'none.json')), {
    message: /no such file.*--config/,
  });
});

for (const file of flawedFiles) {
  test(`loadConfiguration reports ${file.title}`, t => {
    t.is(checkFlawedFile(file), undefined);
  });
}
