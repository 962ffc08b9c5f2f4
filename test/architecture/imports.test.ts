import { dirname, join } from 'node:path/posix';
import test from 'ava';
import ts from 'typescript';
import { assemblers, coreModules, exceptions, featurePattern } from './features.ts';
import { allowedImports } from './modules.ts';
import { readSources, type Source } from './sources.ts';

type Import = { readonly from: string; readonly to: string; readonly isTypeOnly: boolean };

const sources = readSources('src');
const imports = sources.flatMap(listImports);
const internalImports = imports.filter(({ to }) => to.startsWith('src/'));

const byName = (a: string, b: string): number => a.localeCompare(b);
const moduleName = (path: string): string => path.split('/')[1] ?? '';
const isIn = (path: string, directory: string): boolean => path.startsWith(`src/${directory}/`);
const stripComments = (text: string): string => text.replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, '');

function listImports({ path, text }: Source): Import[] {
  const typeOnly = [...text.matchAll(/^(?:import|export) type (?:\{[^}]*\}|[\w* ]+) from /gm)].map(
    match => match.index + match[0].length,
  );
  return ts.preProcessFile(text).importedFiles.map(({ fileName, pos }) => ({
    from: path,
    to: fileName.startsWith('.') ? join(dirname(path), fileName) : fileName,
    isTypeOnly: typeOnly.includes(pos),
  }));
}

/** Finds import cycles between groups of files. Files without a group are left out. */
function findCycles(group: (path: string) => string | undefined): string[] {
  const graph = new Map<string, Set<string>>();
  for (const edge of internalImports) {
    const [from, to] = [group(edge.from), group(edge.to)];
    if (from && to && from !== to) graph.set(from, (graph.get(from) ?? new Set<string>()).add(to));
  }
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (node: string, path: readonly string[]): void => {
    if (path.includes(node)) cycles.push([...path.slice(path.indexOf(node)), node].join(' > '));
    if (visited.has(node)) return;
    visited.add(node);
    for (const next of graph.get(node) ?? []) visit(next, [...path, node]);
  };
  for (const node of graph.keys()) visit(node, []);
  return cycles;
}

test('the import table lists exactly the modules in src', t => {
  const modules = new Set(sources.map(({ path }) => moduleName(path)));
  t.deepEqual([...modules].sort(byName), Object.keys(allowedImports).sort(byName));
});

test('each module imports only the modules that the import table allows', t => {
  const violations = internalImports.filter(({ from, to, isTypeOnly }) => {
    const { values = [], types = [] } = allowedImports[moduleName(from)] ?? {};
    const allowed = ['common', moduleName(from), ...values, ...(isTypeOnly ? types : [])];
    return !allowed.some(directory => isIn(to, directory));
  });
  t.deepEqual(violations, []);
});

test('the core imports a feature only in the listed files, and each of those needs its row', t => {
  const listed = [...assemblers, ...Object.keys(exceptions)];
  const importers = internalImports
    .filter(({ from }) => coreModules.includes(moduleName(from)) && !featurePattern.test(from))
    .filter(({ to }) => featurePattern.test(to))
    .map(({ from }) => from.slice('src/'.length))
    .map(file => listed.find(path => path.endsWith('/') && file.startsWith(path)) ?? file);
  t.deepEqual([...new Set(importers)].sort(byName), listed.sort(byName));
});

test('modules have no import cycles', t => {
  t.deepEqual(findCycles(moduleName), []);
});

test('the subdirectories of a module have no import cycles', t => {
  // The subdirectories of consensus, except `state`, implement one algorithm and may import each
  // other, so treat them as a single directory.
  const subdirectory = (path: string): string | undefined =>
    /^src\/[^/]+\/[^/]+\//.exec(path)?.[0].replace(/(?<=consensus\/)(?!state).*/, '*');
  t.deepEqual(findCycles(subdirectory), []);
});

test('other modules use only the public API and the types of consensus', t => {
  const publicFiles = [
    'index',
    'invariants',
    'state/position',
    'state/quorum',
    'state/topology',
    'state/cluster-identity',
    'state/incarnation',
  ].map(name => `src/consensus/${name}.ts`);
  const violations = internalImports
    .filter(({ from, to }) => !isIn(from, 'consensus') && isIn(to, 'consensus'))
    .filter(({ to, isTypeOnly }) => !isTypeOnly && !publicFiles.includes(to));
  t.deepEqual(violations, []);
});

test('pure modules use no clock, randomness, asynchrony, I/O or packages', t => {
  const isPure = (path: string): boolean =>
    ['common/codec', 'common/collections', 'consensus', 'machines'].some(name => isIn(path, name));
  const isImpure = ({ to, isTypeOnly }: Import): boolean =>
    !to.startsWith('src/') || (isIn(to, 'common/platform') && !isTypeOnly);
  t.deepEqual(imports.filter(({ from }) => isPure(from)).filter(isImpure), []);
  const forbidden =
    /\b(Math\.random|Date|setTimeout|setInterval|process\.|async |await |Promise|console\.)/;
  for (const { path, text } of sources) {
    if (isPure(path)) t.notRegex(stripComments(text), forbidden, path);
  }
});

test('the host gets its clock, timers, randomness and I/O only by injection', t => {
  const packages = imports.filter(({ from, to }) => isIn(from, 'host') && !to.startsWith('src/'));
  t.deepEqual(packages, []);
  const forbidden =
    /\b(Math\.random|Date|performance|set(Timeout|Interval|Immediate)|queueMicrotask|process\.|console\.)/;
  for (const { path, text } of sources) {
    if (isIn(path, 'host')) t.notRegex(stripComments(text), forbidden, path);
  }
});

test('clients and RPC handlers get their clocks, timers and randomness only from `system`', t => {
  const forbidden =
    /(?<![\w.])(Math\.random|Date\.now|performance\.|process\.nextTick|(set|clear)(Timeout|Interval|Immediate)\(|randomUUID\b)|node:timers/;
  for (const { path, text } of sources) {
    if (
      ['client', 'sdk', 'requests', 'server/rpc', 'gateway/calls'].some(directory =>
        isIn(path, directory),
      )
    )
      t.notRegex(stripComments(text), forbidden, path);
  }
});

test('api sends no requests', t => {
  const users = sources.filter(
    ({ path, text }) => isIn(path, 'api') && /\bClusterClient\b/.test(text),
  );
  t.deepEqual(
    users.map(({ path }) => path),
    [],
  );
});

test('files are renamed and removed only by the functions that retry on Windows', t => {
  const direct =
    /\b(?:rename|rm|rmdir|unlink)(?:Sync)?\b[^;]*from 'node:fs|\bfs\.(?:rename|rm|rmdir|unlink)(?:Sync)?\(/;
  for (const { path, text } of sources) {
    // The orchestrator does not run on Windows.
    if (isIn(path, 'orchestrator') || path === 'src/common/platform/held-files.ts') continue;
    t.notRegex(stripComments(text), direct, path);
  }
});
