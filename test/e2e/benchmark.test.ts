import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RowResult } from '../bench/comparison/report.ts';
import { runGroup } from '../bench/comparison/run-groups.ts';
import { writeReport } from '../bench/comparison/write-report.ts';
import { createSuiteGroups } from '../bench/report.ts';
import type { SuiteName } from '../bench/suites.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';

const test = testUnless(missingProgram('h2load'));
const scale = 0.001;

/* Timings are unreliable on a shared machine, so this test checks only correctness. */

const options = { scale, startBaseline: undefined, sizes: ['3'], idleSeconds: 0.5 };
const results: RowResult[] = [];

async function runSuite(name: SuiteName): Promise<RowResult[]> {
  const first = results.length;
  for (const group of createSuiteGroups(name, options)) results.push(...(await runGroup(group, 1)));
  return results.slice(first);
}

const readDetail = (result: RowResult | undefined, name: string): number =>
  result?.sides[0]?.runs[0]?.[0]?.details?.[name] ?? 0;

for (const name of [
  'smoke',
  'sizes',
  'watch',
  'start',
  'restart',
  'expiry',
  'endurance',
] as const) {
  test(`the ${name} benchmark runs without lost, duplicate, phantom or rejected writes`, async t => {
    for (const { name: row, sides, problem } of await runSuite(name)) {
      t.is(problem, undefined, row);
      t.is(sides[0]?.runs.length, 1, row);
    }
  });
}

test('the scale benchmark counts heartbeats', async t => {
  const [result] = await runSuite('scale');
  t.is(result?.problem, undefined);
  t.true(readDetail(result, 'followerHeartbeats') > 0);
});

test('the results include batching metrics, and are written in four formats', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-report-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  for (const name of ['commandsPerMessage', 'entriesPerSync'] as const) {
    t.true(readDetail(results[0], name) >= 1, name);
  }
  await writeReport(folder, { name: 'test', command: 'npm test', runs: 1, delays: [], results });
  const outputFiles = readdirSync(folder).filter(name => !name.endsWith('.svg'));
  t.deepEqual(outputFiles.sort(), ['report.html', 'report.md', 'results.csv', 'results.json']);
});
