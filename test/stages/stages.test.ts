import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { testOnLinux, testOnPosix } from '../fixtures/prerequisites.ts';
import { until } from '../fixtures/until.ts';
import { mutants } from '../mutants/mutants.ts';
import { gateMutantsMax, groupMutants, selectForGate } from '../mutants/select-mutants.ts';
import { PassedSteps } from './passed-steps.ts';
import { runQueue } from './queue.ts';
import { SourceHasher } from './source-hash.ts';
import {
  findStage,
  hasPrefix,
  isInGate,
  isQuick,
  listEditedTests,
  listedPrefixes,
  listTestFiles,
  stages,
} from './stages.ts';
import { type Step, StepRunner } from './step-runner.ts';
import { createGateMutantsStep, listLenientSteps, listStageSteps } from './steps.ts';

test('every listed path matches a test file, and every stage has one', t => {
  const files = listTestFiles();
  t.deepEqual(
    listedPrefixes.filter(prefix => !files.some(file => hasPrefix(file, [prefix]))),
    [],
  );
  t.is(new Set(files.map(findStage)).size, stages.length);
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

testOnPosix('sh')(
  'StepRunner continues after a failure, and keeps only the log of the failed step',
  async t => {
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
  },
);

testOnPosix('sh')(
  'a second run with the same record repeats only the steps that failed',
  async t => {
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
  },
);

testOnPosix('sh')(
  'a step with several files repeats only those whose record has changed',
  async t => {
    const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-logs-'));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const runner = new StepRunner(folder, () => undefined, new PassedSteps(join(folder, 'record')));
    const command = ['sh', '-c', 'echo "$@" >> "$0"', join(folder, 'runs')] as const;
    for (const version of [1, 1, 2]) {
      const files = [
        { path: 'same', record: 'same' },
        { path: 'edited', record: `edited ${version}` },
      ];
      await runner.run({ name: 'folder', mode: 'shared', command, files });
    }
    t.is(readFileSync(join(folder, 'runs'), 'utf8'), 'same edited\nedited\n');
  },
);

test("a test's hash changes with the file and its helpers, but not with other files or its location", t => {
  const files = {
    'test/a/a.test.ts': `import '../fixtures/direct.ts'; import '../../src/code.ts'; ['docs/README.md', 'test/b.test.ts', 'test/data.txt']`,
    'test/fixtures/direct.ts': `import('./indirect.ts'); new URL('child.js', import.meta.url)`,
    'test/fixtures/indirect.ts': `import './direct.ts'; 'dist/test/script.js'`,
    'test/fixtures/child.ts': '',
    'test/script.ts': '',
    'test/data.txt': '',
  };
  const others = ['test/fixtures/unused.ts', 'test/b.test.ts', 'docs/README.md', 'src/code.ts'];
  function hashAfterEdit(edited?: string): string {
    const root = mkdtempSync(join(tmpdir(), 'gossip-raft-sources-'));
    t.teardown(() => rmSync(root, { recursive: true }));
    for (const [path, text = ''] of [
      ...Object.entries(files),
      ...others.map(path => [path] as const),
    ]) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    if (edited !== undefined) appendFileSync(join(root, edited), '\n');
    return new SourceHasher(root).hash(['test/a/a.test.ts']);
  }
  const original = hashAfterEdit();
  t.deepEqual(
    [...Object.keys(files), ...others].filter(path => hashAfterEdit(path) !== original),
    Object.keys(files),
  );
});

test('no two steps share a record, and no record names a path of this machine', t => {
  const gateSteps = [createGateMutantsStep(), ...listLenientSteps(['test/e2e/failover.test.ts'])];
  const records = [...stages.flatMap(listStageSteps), ...gateSteps].flatMap(({ files = [] }) =>
    files.map(({ record }) => record),
  );
  t.is(new Set(records).size, records.length);
  t.deepEqual(
    records.filter(record => !/^[\da-f]{12} test\/[\w./-]+[\w. ]*$/.test(record)),
    [],
  );
});

testOnPosix('sh')('StepRunner counts the CPU time of the processes that a step starts', async t => {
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
  const words = new Set(steps.flatMap(({ files = [] }) => files.map(({ path }) => path)));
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

testOnLinux('its scheduler')(
  'an idle step has the lowest priority, and ends when the runner stops',
  async t => {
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
  },
);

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
