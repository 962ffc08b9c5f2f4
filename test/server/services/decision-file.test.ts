import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { DecisionFile, resolveDecisionPath } from '../../../src/server/services/decision-file.ts';
import { ServicesHarness } from '../../fixtures/services-harness.ts';

function createTempDirectory(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-raft-decisions-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  return directory;
}

type DecisionsByKey = Readonly<Record<string, { readonly Leader: string | null }>>;

/** Writes the decision file for the state of `log` and returns its parsed contents. */
async function writeAndRead(path: string, log: ServicesHarness): Promise<DecisionsByKey> {
  const failed = (error: Error): never => {
    throw error;
  };
  const options = { path, server: 'n0', state: () => log.services, written: () => undefined };
  await new DecisionFile({ ...options, failed }).close();
  return JSON.parse(readFileSync(path, 'utf8'));
}

test('the JSON file that records on which node each service instance was placed keeps its keys after a leader change and a restart', async t => {
  const path = join(createTempDirectory(t), 'log', 'decisions.json');
  const log = new ServicesHarness();
  t.deepEqual(await writeAndRead(path, log), {}, 'the initial file is valid JSON');
  log.renewNodes(['n0']);
  log.term = 2;
  log.deploy(600);
  const fileBefore = await writeAndRead(path, log);
  const [first] = Object.values(fileBefore);
  t.is(Object.keys(fileBefore).length, 600);
  t.like(first, { Term: 2, Command: { Type: 'Process' }, Chosen: 'n0', Leader: null });
  // Record the new leader, then reload the state from a snapshot.
  log.renewNodes(['n0'], 'n2');
  log.restart();
  const fileAfter = await writeAndRead(path, log);
  t.deepEqual(Object.keys(fileAfter), Object.keys(fileBefore));
  t.true(Object.values(fileAfter).every(({ Leader }) => Leader === 'n2'));
  t.deepEqual(readdirSync(join(path, '..')), ['decisions.json'], 'no temporary file remains');
});

test('resolveDecisionPath returns DIRECTORY/SERVER.json for a directory and returns a file path unchanged', t => {
  const directory = createTempDirectory(t);
  const file = join(directory, 'all.json');
  writeFileSync(file, '{}');
  t.true(existsSync(file));
  t.is(resolveDecisionPath(directory, 'n1'), join(directory, 'n1.json'));
  t.is(resolveDecisionPath(`${directory}/new/`, 'n1'), join(directory, 'new', 'n1.json'));
  t.is(resolveDecisionPath(file, 'n1'), file);
});
