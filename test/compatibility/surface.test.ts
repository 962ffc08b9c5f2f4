import { execFileSync } from 'node:child_process';
import test from 'ava';
import { testUnless } from '../fixtures/prerequisites.ts';
import { missingRelease } from '../fixtures/release-build.ts';
import { findTypeBreaks } from './compare-types.ts';
import { findEncodingBreaks, isStoredEncoding } from './encodings.ts';
import { containsName, findNameBreaks, isBreakOf } from './name-breaks.ts';
import { listRecordedReleases, ReleaseFiles } from './release-files.ts';
import { previousRelease, releases } from './release-table.ts';
import { removals } from './removed-names.ts';
import { findSurfaceBreaks, listSurface } from './surface.ts';
import { extractPackageTypes, extractTypes } from './type-graph.ts';

/* Never edit the recorded files. Restore the name or encoding, or see `removed-names.ts`. */

const previous = new ReleaseFiles(previousRelease);
const current = { types: extractPackageTypes(), surface: await listSurface() };
const removed = removals.flatMap(({ names, breaks }) => (breaks?.entryPoint ? [] : names));
const undocumented = removals.flatMap(({ names, breaks }) => (breaks ? [] : names));
const broken = removals.flatMap(({ names, breaks }) => {
  const entryPoint = breaks?.entryPoint;
  return entryPoint ? names.map(name => [entryPoint, name] as const) : [];
});
const listBreaks = (names: string[], now = current): string[] =>
  findNameBreaks(previous, now, names).filter(line => !broken.some(one => isBreakOf(line, ...one)));

for (const release of listRecordedReleases()) {
  test(`operations, conditions and snapshot records have the same binary encoding as in release ${release.version}`, t => {
    const samples = release.readLines('encodings.tsv').filter(isStoredEncoding);
    t.true(samples.length > 0);
    t.deepEqual(findEncodingBreaks(samples), []);
  });
}

test('the exports, routes, error codes, commands, settings, messages and queries of the previous release remain, unless they are listed as removed', t => {
  t.deepEqual(listBreaks(removed), []);
});

test('each name that is listed as removed has been removed or changed', t => {
  const countBreaks = (names: string[]) => findNameBreaks(previous, current, names).length;
  const all = findNameBreaks(previous, current, []);
  t.deepEqual(
    removed.filter(name => countBreaks([name]) === all.length),
    [],
  );
  t.deepEqual(
    broken.filter(one => !all.some(line => isBreakOf(line, ...one))),
    [],
  );
});

testUnless(missingRelease(previousRelease))(
  "the previous release's user manual shows no name that is listed as removed, except as deprecated",
  t => {
    const pages = ['README.md', 'docs', ':!docs/internals', ':!docs/images'];
    const manual = execFileSync(
      'git',
      ['grep', '-h', '--no-line-number', '', releases[previousRelease].commit, '--', ...pages],
      { encoding: 'utf8', maxBuffer: 2 ** 26 },
    ).replaceAll(/^## Deprecated names\n.*?(?=^#)/gms, '');
    t.true(containsName(manual, 'createClient'));
    t.deepEqual(
      undocumented.filter(name => containsName(manual, name)),
      [],
    );
  },
);

test('a listed name excuses only its own removal, and never that of an operation', t => {
  const gone = ['operation keys.put ', 'proto gossipraft.ConfigId.term '];
  const surface = current.surface.filter(line => !gone.some(start => line.startsWith(start)));
  const count = (...names: string[]) =>
    listBreaks([...removed, ...names], { ...current, surface }).length;
  t.deepEqual(
    [count(), count('ConfigId.ter'), count('keys.put'), count('ConfigId.term')],
    [2, 2, 2, 1],
  );
});

test('findSurfaceBreaks reports removed API items and newly required inputs of existing items, but allows new items', t => {
  const breaks = findSurfaceBreaks(
    ['a', 'a requires x', 'b'],
    ['a', 'a requires y', 'c', 'c requires z'],
  );
  t.deepEqual(breaks, ['missing: b', 'new: a requires y']);
});

test('findTypeBreaks reports changes to exported TypeScript types that break callers, and accepts backward-compatible ones', t => {
  const original = `
    type Options = { retry?: { delayMs?: number }; mode: 'a' | 'b'; data?: unknown };
    type Result = { kind: 'ok'; next: Result[] } | { kind: 'no'; cause: string; hint?: string };
    export declare class Client { run(options: Options): Promise<Result>; }`;
  const edits = [
    ['Options', 'Settings', true],
    ['options', 'settings', true],
    ['mode:', 'extra?: 1; mode?:', true],
    ["'b'", "'b' | 'c'", true],
    ['cause:', 'extra: 1; cause:', true],
    ['Options)', 'Options, extra?: 1)', true],
    ['unknown', 'any', true],
    ['hint?', 'hint', true],
    ['unknown', 'string', false],
    ['Client', 'Caller', false],
    ['run', 'start', false],
    ['delayMs', 'waitMs', false],
    ['cause', 'reason', false],
    ['cause:', 'cause?:', false],
    ['retry?', 'retry', false],
    ['mode:', 'extra: 1; mode:', false],
    ["'b'", "'c'", false],
    ['number', 'string', false],
    ['Options)', 'Options, extra: 1)', false],
    ['Promise<Result>', 'Result', false],
  ] as const;
  const edited = edits.map(([from, to], index) => [index, original.replaceAll(from, to)]);
  const { exports, nodes } = extractTypes({ original, ...Object.fromEntries(edited) });
  const select = (module: string | number) => {
    const type = exports[`${module} value Client`];
    return { nodes, exports: type === undefined ? {} : { 'module value Client': type } };
  };
  for (const [index, [from, to, isCompatible]] of edits.entries()) {
    const breaks = findTypeBreaks(select('original'), select(index));
    t.is(breaks.length === 0, isCompatible, `${from} -> ${to}: ${breaks}`);
  }
});
