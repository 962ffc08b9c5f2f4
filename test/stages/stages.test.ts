import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { mutants } from '../mutants/mutants.ts';
import { gateMutantsMax, selectForGate } from '../mutants/select-mutants.ts';
import { readDurations } from './durations.ts';
import { PassedSteps } from './passed-steps.ts';
import {
  findStage,
  hasPrefix,
  isExclusive,
  isInGate,
  isQuick,
  listEditedTests,
  listedPrefixes,
  listTestFiles,
  stages,
} from './stages.ts';
import { StepRunner } from './step-runner.ts';

test('every listed path matches a test file, and every stage has one', t => {
  const files = listTestFiles();
  t.deepEqual(
    listedPrefixes.filter(prefix => !files.some(file => hasPrefix(file, [prefix]))),
    [],
  );
  t.is(new Set(files.map(findStage)).size, stages.length);
});

test('the recorded durations of npm test and of the gate fit their budgets', t => {
  const durations = readDurations();
  // Two cores share the unit tests and the cluster tests that need not run alone.
  const estimateSeconds = (file: string): number => {
    const { seconds = 0, cpuSeconds = 0 } = durations.get(file) ?? {};
    if (findStage(file) === 'fast') return cpuSeconds / 2;
    return isExclusive(file) ? seconds : seconds / 2;
  };
  const sumSeconds = (files: string[]) =>
    files.reduce((sum, file) => sum + estimateSeconds(file), 0);
  const files = listTestFiles();
  const [quick, gate] = [files.filter(isQuick), files.filter(isInGate)];
  t.true(sumSeconds(quick) < 270, `npm test: ${sumSeconds(quick)} s; lower quickMaxCpuSeconds`);
  t.true(sumSeconds(gate) < 1080, `the gate: ${sumSeconds(gate)} s; make its tests quicker`);
  const unrecorded = [...quick, ...gate].filter(file => !durations.has(file));
  t.true(unrecorded.length <= 30, 'record the durations again; see docs/internals/testing.md');
});

test('the gate runs every unit test, and every edited test file once', t => {
  const files = listTestFiles();
  const omitted = files.filter(file => !isQuick(file) && !isInGate(file));
  t.false(omitted.some(file => findStage(file) === 'fast'));
  const edited = 'test/e2e/failover.test.ts';
  const others = ['test/e2e/scripts.test.ts', 'test/e2e/deleted.test.ts', 'src/index.ts'];
  t.deepEqual(listEditedTests([edited, ...others]), [edited]);
});

test('.ci/run and the nightly workflow run every stage', t => {
  t.true(readFileSync('.ci/run', 'utf8').includes(`all_stages='${stages.join(' ')}'`));
  const { jobs } = parse(readFileSync('.github/workflows/ci.yml', 'utf8'));
  t.true(jobs.test.strategy.matrix.stage.includes(JSON.stringify(stages)));
});

test('StepRunner continues after a failure, and keeps only the log of the failed step', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-logs-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const printed: string[] = [];
  const runner = new StepRunner(folder, text => printed.push(text));
  await runner.run([
    { name: 'bad', command: ['sh', '-c', 'echo the cause >&2; exit 1'] },
    { name: 'killed', command: ['sh', '-c', 'kill -9 $$'] },
    { name: 'good', command: ['sh', '-c', 'echo 2 tests passed'] },
  ]);
  t.deepEqual(runner.failureLogs, [join(folder, 'bad.log'), join(folder, 'killed.log')]);
  t.deepEqual([...runner.durations.keys()], ['good']);
  t.is(readdirSync(folder).length, 2);
  t.is(readFileSync(join(folder, 'bad.log'), 'utf8'), 'the cause\n');
  t.regex(printed.join(''), /^FAILED .* bad\nthe cause\n[\s\S]*^passed .* s {2}good \(2 tests/m);
});

test('a second run with the same record repeats only the steps that failed', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-logs-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const steps = ['true', 'false'].map(name => ({
    name,
    command: ['sh', '-c', `echo ${name} >> "$0"; ${name}`, join(folder, 'runs')] as const,
  }));
  for (const record of ['first', 'first', 'second'])
    await new StepRunner(folder, () => undefined, new PassedSteps(join(folder, record))).run(steps);
  t.is(readFileSync(join(folder, 'runs'), 'utf8'), 'true\nfalse\nfalse\ntrue\nfalse\n');
});

test('StepRunner counts the CPU time of the processes that a step starts', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-logs-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const runner = new StepRunner(folder, () => undefined);
  const busy = 'while (process.cpuUsage().user < 200_000);';
  const command = ['sh', '-c', '"$0" -e "$1"; true', process.execPath, busy] as const;
  await runner.run([{ name: 'busy', command }]);
  t.true((runner.durations.get('busy')?.cpuSeconds ?? 0) >= 0.15);
});

test('the gate selects 2% of the mutants, and 50 commits can cover them all', t => {
  const shares = Array.from({ length: 50 }, (_, seed) =>
    selectForGate(mutants, { commit: seed.toString(16), files: [], mutantsDiff: '' }),
  );
  t.true(shares.every(({ length }) => Math.abs(length - mutants.length / 50) < 1));
  t.is(new Set(shares.flat()).size, mutants.length);
});

test('the gate also selects the mutants of changed files, and changed mutants', t => {
  const file = 'src/consensus/replication/commit.ts';
  const edited = mutants[1] ?? t.fail('there are no mutants');
  const change = { commit: '00000000', files: [file], mutantsDiff: `+  '${edited.name}',` };
  const selected = selectForGate(mutants, change);
  const ofFile = mutants.filter(({ edits }) => edits.some(edit => edit.file === file));
  t.true(ofFile.length > 1);
  t.true([edited, ...ofFile].every(mutant => selected.includes(mutant)));
});

test('the gate limits the mutants of a large change, and keeps the changed ones', t => {
  const edited = mutants.at(-1) ?? t.fail('there are no mutants');
  const files = mutants.flatMap(({ edits }) => edits.map(({ file }) => file));
  const selected = selectForGate(mutants, { commit: '00000000', files, mutantsDiff: edited.name });
  t.is(selected.length, gateMutantsMax);
  t.true(selected.includes(edited));
});
