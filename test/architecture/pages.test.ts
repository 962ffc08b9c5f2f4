import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import test from 'ava';
import { allowedImports } from './modules.ts';
import { sourcesIn } from './sources.ts';

/* What the pages say of the code is true: what they name is there, and called so. */

/** What the pages say, by name. */
const pages = ['README.md', 'CONTRIBUTING.md']
  .concat(
    readdirSync('docs')
      .filter(name => name.endsWith('.md'))
      .map(name => `docs/${name}`),
  )
  .map(path => ({ path, text: readFileSync(path, 'utf8') }));
const textOf = (wanted: string): string => pages.find(({ path }) => path === wanted)?.text ?? '';
const protocol = textOf('docs/protocol.md');
const architecture = textOf('docs/architecture.md');
const numbersIn = (text: string, pattern: RegExp): number[] =>
  [...text.matchAll(pattern)].map(([, number]) => Number(number));
const upTo = (count: number): number[] => Array.from({ length: count }, (_, place) => place + 1);

test('the rules and invariants of the protocol are numbered in their order, without a gap', t => {
  const rules = numbersIn(protocol, /\*\*Rule (\d+)\./g);
  const invariants = numbersIn(protocol, /^\| I(\d+) \|/gm);
  t.true(rules.length >= 11 && invariants.length >= 13);
  t.deepEqual(rules, upTo(rules.length));
  t.deepEqual(invariants, upTo(invariants.length));
});

test('every rule and invariant that the code cites stands in the protocol', t => {
  for (const { path, text } of [...sourcesIn('src'), ...sourcesIn('test')]) {
    for (const number of numbersIn(text, /\b[Rr]ule (\d+)\b/g)) {
      t.true(protocol.includes(`**Rule ${number}.`), `${path} cites rule ${number}`);
    }
    for (const number of numbersIn(text, /\bI(\d+)(?=[:) ,.])/g)) {
      t.true(protocol.includes(`| I${number} |`), `${path} cites I${number}`);
    }
    t.notRegex(text, /\bprotocol(\.md)? P\d/, `${path} cites what the protocol does not have`);
  }
});

test('every file and folder that a page names is there', t => {
  const rooms = readdirSync('src', { withFileTypes: true })
    .filter(entry => entry.isDirectory())
    .map(({ name }) => name);
  const roots = new Set(['src', 'test', 'docs', 'proto', ...rooms]);
  const isThere = (named: string): boolean =>
    [named, `src/${named}`, `src/${named}.ts`, `${named}.ts`].some(place => existsSync(place));
  for (const { path, text } of pages) {
    const named = [...text.matchAll(/`(?:\.\/)?([a-z][\w.-]*(?:\/[\w.-]+)+)`/g)].map(
      ([, name = '']) => name,
    );
    const missing = named.filter(name => roots.has(name.split('/')[0] ?? '') && !isThere(name));
    t.deepEqual(missing, [], path);
  }
});

test('the architecture page has a table row for every module', t => {
  const missing = Object.keys(allowedImports).filter(
    name => !architecture.includes(`| \`${name}\` |`),
  );
  t.deepEqual(missing, []);
});

test('every file that the architecture calls by its bare name is there', t => {
  const known = new Set(sourcesIn('src').map(({ path }) => basename(path, '.ts')));
  const packages = new Set(['sorted-btree']);
  const named = [...architecture.matchAll(/`([a-z]+(?:-[a-z]+)+)`/g)].map(([, name = '']) => name);
  t.true(named.length > 10);
  t.deepEqual(
    named.filter(name => !known.has(name) && !packages.has(name) && !isTest(name)),
    [],
  );
});

const isTest = (name: string): boolean =>
  sourcesIn('test').some(({ path }) => basename(path).split('.')[0] === name);

test('every link of a page leads somewhere', t => {
  for (const { path, text } of pages) {
    for (const [, link = ''] of text.matchAll(/\]\((?!https?:)([^)]+)\)/g)) {
      const [file = '', anchor] = link.split('#');
      const target = file === '' ? path : join(dirname(path), file);
      t.true(existsSync(target), `${path}: ${link}`);
      if (anchor === undefined) continue;
      const headings = [...readFileSync(target, 'utf8').matchAll(/^#+ (.+)$/gm)].map(
        ([, heading = '']) =>
          heading
            .toLowerCase()
            .replaceAll(/[^\w -]/g, '')
            .replaceAll(' ', '-'),
      );
      t.true(headings.includes(anchor), `${path}: ${link}`);
    }
  }
});
