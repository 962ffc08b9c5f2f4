import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { digestSource } from '../../../src/cli/machines/digest-source.ts';
import { compareMachineCode, rolloutMaxMs } from '../../../src/client/cluster/machine-code.ts';
import { describeMachineCode } from '../../../src/server/core/machine-code.ts';
import { define } from '../../machines/custom/machine-log.ts';

const addOne = define({ commands: { add: () => 1 } });
const addHundred = define({ commands: { add: () => 100 } });

function compare(servers: readonly [typeof addOne, files?: string, labels?: string][], nowMs = 0) {
  const descriptions = servers.map(([definition, files, machines = 'a@1 test@1'], n) => ({
    server: `n${n}`,
    startedAtWallMs: n,
    facts: [{ fact: { machines } }],
    machineCode: describeMachineCode([definition], {
      fileDigests: new Map(files === undefined ? [] : [['test', files]]),
    })(),
  }));
  return compareMachineCode(descriptions as never, nowMs);
}

test('different functions or files under one version are a mismatch that names the outlier', t => {
  const expected = [{ code: 'machineMismatch', servers: ['n1'] }];
  t.like(compare([[addOne], [addHundred], [addOne]]), expected);
  t.like(
    compare([
      [addOne, 'x'],
      [addOne, 'y', 'test@1 a@1'],
      [addOne, 'x'],
    ]),
    expected,
  );
});

test('an embedded copy, another initial state and an upgrade are no mismatch of code', t => {
  t.deepEqual(compare([[addOne, 'x'], [{ ...addOne, initial: { loadedAtMs: 1 } }]]), []);
  t.deepEqual(
    compare([
      [addOne, 'x'],
      [addOne, 'y', 'a@1 a@2 test@1'],
    ]),
    [],
  );
});

test('a mismatch lowers health only when the restarts have stopped', t => {
  const isAdvisoryAt = (nowMs: number) => compare([[addOne], [addHundred]], nowMs)[0]?.isAdvisory;
  t.deepEqual([isAdvisoryAt(rolloutMaxMs), isAdvisoryAt(rolloutMaxMs + 1)], [true, false]);
});

test('the digest of a file covers its relative imports, but not locations or line endings', t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-digest-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const digest = (name: string, step: number, newline = '\n'): string => {
    const folder = join(root, name);
    mkdirSync(folder);
    const lines = [`import '/${name}/sdk.js';`, "import { step } from './step.mjs';", '// end'];
    writeFileSync(join(folder, `${name}.mjs`), lines.join(newline));
    writeFileSync(join(folder, 'step.mjs'), `import './step.mjs'; export const step = ${step};`);
    return digestSource(join(folder, `${name}.mjs`));
  };
  const first = digest('a', 1);
  t.is(digest('b', 1, '\r\n'), first);
  t.not(digest('c', 100), first);
});
