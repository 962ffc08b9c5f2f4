import { existsSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import test from 'ava';
import ts from 'typescript';
import { floors, type Source, sourcesIn } from './house.ts';

const sources = sourcesIn('src');

/** Rooms of one floor that must not know each other. */
const strangers: readonly (readonly [string, string])[] = [
  ['src/consensus', 'src/machines'],
  ['src/storage', 'src/transport'],
  ['src/server', 'src/client'],
  ['src/server', 'src/gateway'],
  ['src/server', 'src/simulation'],
];
const pureFolders = ['src/codec', 'src/lists', 'src/consensus', 'src/machines'];
const forbiddenInPure =
  /\b(Math\.random|Date|setTimeout|setInterval|process\.|async |await |Promise|console\.)/;

/** The host may wait, but only for what its surroundings give it. */
const forbiddenInHost =
  /\b(Math\.random|Date|performance|set(Timeout|Interval|Immediate)|queueMicrotask|process\.|console\.)/;

const floorOf = (path: string): number =>
  floors.findIndex(folders => folders.some(folder => path.startsWith(folder)));
const importsOf = ({ path, text }: Source): string[] =>
  ts
    .preProcessFile(text)
    .importedFiles.map(({ fileName }) =>
      fileName.startsWith('.') ? normalize(join(dirname(path), fileName)) : fileName,
    );
const isIn = (path: string, folder: string): boolean => path.startsWith(`${folder}/`);
const inPureFolder = ({ path }: Source): boolean => pureFolders.some(folder => isIn(path, folder));

test('every file stands on a floor and imports only from its own floor or below', t => {
  for (const source of sources) {
    t.not(floorOf(source.path), -1, `${source.path} is on no floor`);
    for (const imported of importsOf(source).filter(path => path.startsWith('src/'))) {
      t.true(floorOf(imported) <= floorOf(source.path), `${source.path} reaches up to ${imported}`);
    }
  }
});

test('every room of which a rule speaks is there', t => {
  for (const room of [...floors, ...strangers, pureFolders].flat()) {
    t.true(existsSync(room), `${room} is not there: its rule can never fail`);
  }
});

test('rooms that must not know each other do not', t => {
  for (const [room, stranger] of strangers.flatMap(([a, b]) => [
    [a, b] as const,
    [b, a] as const,
  ])) {
    for (const source of sources.filter(({ path }) => isIn(path, room))) {
      const found = importsOf(source).filter(path => isIn(path, stranger));
      t.deepEqual(found, [], `${source.path} knows ${stranger}`);
    }
  }
});

/** What others may use of the core, beside its types: its door, how its words compare, its laws. */
const doorsOfTheCore = [
  'protocol',
  'position',
  'quorum',
  'cluster-identity',
  'incarnation',
  'invariants',
].map(name => `src/consensus/${name}.ts`);

/** The files of which something is used when the program runs: types are gone by then. */
function valueImportsOf({ path, text }: Source): string[] {
  return ts
    .createSourceFile(path, text, ts.ScriptTarget.Latest)
    .statements.filter(statement => ts.isImportDeclaration(statement))
    .filter(({ importClause: clause }) => {
      const names = clause?.namedBindings;
      if (clause === undefined || clause.phaseModifier === ts.SyntaxKind.TypeKeyword) return false;
      return !(
        names !== undefined &&
        ts.isNamedImports(names) &&
        names.elements.every(({ isTypeOnly }) => isTypeOnly)
      );
    })
    .map(({ moduleSpecifier }) => (moduleSpecifier as ts.StringLiteral).text)
    .map(name => (name.startsWith('.') ? normalize(join(dirname(path), name)) : name));
}

test('the core has one door: others use nothing of its inside', t => {
  for (const source of sources.filter(({ path }) => !isIn(path, 'src/consensus'))) {
    const inside = valueImportsOf(source).filter(
      path => isIn(path, 'src/consensus') && !doorsOfTheCore.includes(path),
    );
    t.deepEqual(inside, [], source.path);
  }
});

test('the pure folders have no clock, no randomness, no waiting, no packages', t => {
  for (const source of sources.filter(inPureFolder)) {
    const outside = importsOf(source).filter(path => !path.startsWith('src/'));
    t.deepEqual(outside, [], source.path);
    const code = source.text.replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, '');
    t.notRegex(code, forbiddenInPure, source.path);
  }
});

test('the host has no clock, timer, chance, disk or network but those it is given', t => {
  for (const source of sources.filter(({ path }) => isIn(path, 'src/host'))) {
    const outside = importsOf(source).filter(
      path => !path.startsWith('src/') || path.includes('generated'),
    );
    t.deepEqual(outside, [], source.path);
    const code = source.text.replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, '');
    t.notRegex(code, forbiddenInHost, source.path);
  }
});

test('no file imports itself, over whatever others: types count, too', t => {
  const graph = new Map(sources.map(source => [source.path, importsOf(source)]));
  const finished = new Set<string>();
  const visit = (path: string, way: readonly string[]): void => {
    const circle = way.includes(path) ? [...way.slice(way.indexOf(path)), path] : [];
    t.deepEqual(circle, [], 'a circle of imports');
    if (finished.has(path) || circle.length > 0) return;
    for (const imported of graph.get(path) ?? []) visit(imported, [...way, path]);
    finished.add(path);
  };
  for (const path of graph.keys()) visit(path, []);
});

test('the name of a type that others use means one thing', t => {
  const places = new Map<string, string[]>();
  for (const { path, text } of sources) {
    for (const [, name = ''] of text.matchAll(/^export (?:type|class|interface) (\w+)/gm)) {
      places.set(name, [...(places.get(name) ?? []), path]);
    }
  }
  t.true(places.size > 100);
  t.deepEqual(
    [...places].filter(([, paths]) => paths.length > 1),
    [],
  );
});

test('every function fits on a screen: at most 60 lines', t => {
  for (const { path, text } of sources) {
    const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
    const lineOf = (position: number): number => file.getLineAndCharacterOfPosition(position).line;
    const visit = (node: ts.Node): void => {
      const lines = lineOf(node.end) - lineOf(node.getStart(file)) + 1;
      if (ts.isFunctionLike(node)) t.true(lines <= 60, `${path}: ${lines} lines of a function`);
      ts.forEachChild(node, visit);
    };
    visit(file);
  }
});

test('every file fits in a head: at most 400 lines of at most 100 columns', t => {
  for (const { path, text } of sources) {
    const lines = text.split('\n');
    t.true(lines.length <= 400, `${path} has ${lines.length} lines`);
    const long = lines.filter(line => line.length > 100 && !/http|^import /.test(line));
    t.deepEqual(long, [], path);
  }
});
