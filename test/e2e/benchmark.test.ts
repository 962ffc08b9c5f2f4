import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runSuites } from '../bench/run-suites.ts';
import { writeReport } from '../bench/write-report.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';

const test = testUnless(missingProgram('h2load'));
const scale = 0.001;

/* Timings are unreliable on a shared machine, so this test checks only correctness. */

test('the benchmark suites run without lost, duplicate, phantom or rejected writes', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-report-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const names = ['smoke', 'sizes', 'watch', 'start', 'restart', 'expiry', 'endurance'] as const;
  const results = await runSuites(names, { scale, runs: 1, startBaseline: undefined });
  for (const { suite, row, runs, problem } of results) {
    t.is(problem, undefined, `${suite}: ${row}`);
    t.is(runs.length, 1, `${suite}: ${row}`);
  }
  const [first] = results;
  for (const name of ['commandsPerMessage', 'entriesPerSync'] as const) {
    t.true((first?.runs[0]?.[name] ?? 0) >= 1, name);
  }
  const options = { scale, runs: 1, startBaseline: undefined, sizes: ['3'], idleSeconds: 0.5 };
  const [scaleResult] = await runSuites(['scale'], options);
  t.is(scaleResult?.problem, undefined);
  t.true(scaleResult?.runs.some(({ followerHeartbeats = 0 }) => followerHeartbeats > 0));
  await writeReport(folder, [...results, ...(scaleResult ? [scaleResult] : [])], {
    command: 'npm test',
    scale,
  });
  const outputFiles = readdirSync(folder).filter(name => !name.endsWith('.svg'));
  t.deepEqual(outputFiles.sort(), ['report.html', 'report.md', 'results.csv', 'results.json']);
});
