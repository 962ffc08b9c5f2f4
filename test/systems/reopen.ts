/*
 * Opens the data directories and backups that `main-job.ts` has left in a folder on another system:
 *
 *   node dist/test/systems/reopen.js FOLDER
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Project } from './project.ts';

const entries = /world.*42.*paid.*failover/s;
const project = await Project.open(process.argv[2] ?? '');

for (const backup of ['cluster.backup', 'backups/']) {
  const copy = `from-${backup.slice(0, 6)}`;
  await project.run(['restore', backup, '--data-dir', copy, '--server', 'n0']);
  await project.run(['export', join(copy, 'n0'), `${copy}.jsonl`]);
  assert.match(project.read(`${copy}.jsonl`), entries);
}

const dev = await project.start(['dev', '--port', project.httpPort], /Ctrl-C/);
await project.waitForVoters(4);
await project.run(['put'], '{"after":"moving"}');
assert.match(await project.run(['log']), new RegExp(`${entries.source}.*moving`, 's'));
assert.equal(await dev.stop(), 0);
console.log(`${process.platform} has read the data`);
