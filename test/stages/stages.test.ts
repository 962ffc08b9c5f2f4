import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { until } from '../fixtures/until.ts';
import { mutants } from '../mutants/mutants.ts';
import { gateMutantsMax, groupMutants, selectForGate } from '../mutants/select-mutants.ts';
import { readDurations } from './durations.ts';
import { PassedSteps } from './passed-steps.ts';
import { runQueue } from './queue.ts';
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
import { type Step, StepRunner } from './step-runner.ts';
import { listStageSteps } from './steps.ts';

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
  await runQueue(
    step => runner.run(step),
    [
      { name: 'bad', mode: 'exclusive', command: ['sh', '-c', 'echo the cause >&2; exit 1'] },
      { name: 'killed', mode: 'exclusive', command: ['sh', '-c', 'kill -9 $$'] },
      { name: 'good', mode: 'exclusive', command: ['sh', '-c', 'echo 2 tests passed'] },
    ],
  );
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
    mode: 'shared' as const,
    command: ['sh', '-c', `echo ${name} >> "$0"; ${name}`, join(folder, 'runs')] as const,
  }));
  for (const record of ['first', 'first', 'second'])
    for (const step of steps)
      await new StepRunner(folder, () => undefined, new PassedSteps(join(folder, record))).run(
        step,
      );
  t.is(readFileSync(join(folder, 'runs'), 'utf8'), 'true\nfalse\nfalse\ntrue\nfalse\n');
});

test('StepRunner counts the CPU time of the processes that a step starts', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-logs-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const runner = new StepRunner(folder, () => undefined);
  const busy = 'while (process.cpuUsage().user < 200_000);';
  const command = ['sh', '-c', '"$0" -e "$1"; true', process.execPath, busy] as const;
  await runner.run({ name: 'busy', mode: 'shared', command });
  t.true((runner.durations.get('busy')?.cpuSeconds ?? 0) >= 0.15);
});

test('the steps of all stages have distinct names, and cover every test file and mutant', t => {
  const steps = stages.flatMap(listStageSteps);
  t.is(new Set(steps.map(({ name }) => name)).size, steps.length);
  const words = new Set(steps.flatMap(({ command }) => command));
  t.deepEqual(
    listTestFiles().filter(file => !words.has(file)),
    [],
  );
  t.is(new Set(groupMutants(mutants).flatMap(group => group.mutants)).size, mutants.length);
});

test('an exclusive step runs beside idle steps only, and spare steps end with it', async t => {
  const running = new Map<string, () => void>();
  const create = (mode: Step['mode'], names: string): Step[] =>
    [...names].map(name => ({ name, mode, command: ['true'] }));
  const queue = runQueue(
    ({ name }) => new Promise(resolve => running.set(name, resolve)),
    [...create('exclusive', 'de'), ...create('shared', 'abc'), ...create('idle', 'i')],
    create('idle', 'xyz'),
  );
  const seen = [];
  for (const name of 'abcidxey') {
    await new Promise(setImmediate);
    seen.push([...running.keys()].sort((a, b) => a.localeCompare(b)).join(''));
    running.get(name)?.();
    running.delete(name);
  }
  await queue;
  t.deepEqual(seen, ['abi', 'bci', 'ci', 'di', 'dx', 'ex', 'ey', 'y']);
});

test('an idle step has the lowest priority, and ends when the runner stops', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-logs-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const runner = new StepRunner(folder, () => undefined);
  const running = runner.run({
    name: 'idle',
    mode: 'idle',
    command: ['sh', '-c', 'echo $$; sleep 600'],
  });
  const pid = await until(
    'its process',
    () => Number(readFileSync(join(folder, 'idle.log'), 'utf8')) || undefined,
    120_000,
  );
  t.is(getPriority(pid), 19);
  runner.stop();
  await running;
  t.is(runner.failureLogs.length, 1);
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
