/*
 * The README's steps, a killed leader, a resize, backups, restores, `dev` and a test cluster, on any
 * system. Run it in a built checkout:
 *
 *   node dist/test/systems/main-job.js FOLDER
 *
 * It leaves its data in the new folder, from which `reopen.ts` reads it on another system.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { createClient } from '../../src/sdk/client.ts';
import { startCluster } from '../../src/testing/index.ts';
import { readCodeBlocks, readPage } from '../docs/pages.ts';
import { until } from '../fixtures/until.ts';
import { isQuick, listTestFiles } from '../stages/stages.ts';
import { type Command, Project, timeoutMs } from './project.ts';

const [folder] = process.argv.slice(2);
assert(folder !== undefined, 'pass a folder that does not exist yet');
mkdirSync(folder);
const project = await Project.open(folder);
const servers = new Map<string, Command>();
const startServer = async (name: string): Promise<void> => {
  servers.set(name, await project.start(['server', name], /listens on/));
};
const step = (title: string): void => console.log(`${process.uptime().toFixed(0)} s: ${title}`);

step(`${process.platform} selects ${listTestFiles().filter(isQuick).length} files for npm test`);

step("the README's cluster");
const [, , , fourServers = ''] = readCodeBlocks('README.md', 'Run a cluster');
const { n3: _, ...nodes } = JSON.parse(readPage('cluster-configuration.json')).nodes;
project.configure(JSON.stringify({ nodes }));
await Promise.all(['n0', 'n1', 'n2'].map(startServer));
const gateway = await project.start(['client', project.httpPort], /http:\/\//);
await project.waitForVoters(3);
const body = '[{"hello":"world"},{"answer":42}]';
assert.equal((await fetch(`${project.url}/put_all`, { method: 'POST', body })).status, 200);

step("the README's program");
const [program, printed] = readCodeBlocks('README.md', 'Commit an event, a key and a job together');
const args = ['--input-type=module', '-e', program.replace('http://127.0.0.1:8000', project.url)];
assert.equal((await promisify(execFile)(process.execPath, args)).stdout, printed);

step('a killed leader, while another program reads the votes');
const leader = await project.waitForVoters(3);
const votePaths = [...servers.keys()]
  .filter(name => name !== leader)
  .map(name => join(project.folder, 'data', name, 'metadata.json'));
const readers = votePaths.map(path => openSync(path, 'r'));
servers.get(leader)?.kill();
// Only Windows makes the vote wait for the readers.
const isVoting = (): boolean => votePaths.some(path => existsSync(`${path}.new`));
await until('a vote', isVoting, 3000).catch(() => undefined);
await wait(300);
for (const reader of readers) closeSync(reader);
await project.run(['put'], '{"after":"failover"}');
await startServer(leader);
await project.waitForVoters(3);

step('a fourth server');
project.configure(fourServers);
await startServer('n3');
await project.waitForVoters(4);
assert.match(await project.run(['member', 'list']), /n3/);
assert.match(await project.run(['log']), /world.*42.*paid.*failover/s);

step('the lock of a data directory');
await assert.rejects(project.run(['server', 'n0']), /is in use/);
await assert.rejects(project.run(['export', join('data', 'n0'), 'early.jsonl']), /is in use/);

step('a snapshot and backups');
await project.run(['snapshot']);
await project.run(['backup', 'cluster.backup']);
await project.run(['backup', `backups${sep}`]);

step('an orderly stop');
for (const command of [gateway, ...servers.values()]) assert.equal(await command.stop(), 0);

step('a restore, and dev on its data');
await project.run(['restore', `backups${sep}`, '--data-dir', 'restored']);
const dev = await project.start(
  ['dev', '--port', project.httpPort, '--data-dir', 'restored'],
  /Ctrl-C/,
);
assert.match(await project.run(['log', '--url', project.url]), /world.*42.*paid.*failover/s);
const faults = await project.get<{ can_pause: boolean }>('/v1/dev/faults');
assert.equal(faults.can_pause, process.platform !== 'win32');
assert.equal(await dev.stop(), 0);
assert.match(project.read('restored', 'logs', 'n0.log'), /stopped\n$/);

step('dev --secure in a new project');
mkdirSync(join(folder, 'secure'));
const secured = await Project.open(join(folder, 'secure'));
secured.configure(JSON.stringify({ nodes: { n0: nodes.n0 } }));
const securedDev = await secured.start(['dev', '--secure', '--port', secured.httpPort], /Ctrl-C/);
if (process.platform === 'win32') {
  const [, input, words = ''] = /try +echo '(.*)' \| node \S+ (.*)/.exec(securedDev.output()) ?? [];
  assert.match(await secured.run(words.replaceAll("'", '').split(' '), input), /1/);
}
assert.equal(await securedDev.stop(), 0);

step('a test cluster with a custom state machine');
const machinePath = resolve('docs/examples/bank.mjs');
const cluster = await startCluster({ machines: [machinePath], timeoutMs });
const client = createClient({ endpoints: cluster.endpoints });
await cluster.restart(await cluster.killLeader());
const bank = client.machine((await import(pathToFileURL(machinePath).href)).default);
await bank.commands['transfer']?.({ from: 'ada', to: 'bob', amount: 10 });
assert.deepEqual(await bank.queries['balances']?.(undefined), { ada: 90, bob: 110 });
await client.close();
await cluster.stop();
assert.equal(existsSync(cluster.directory), false);

step('done');
