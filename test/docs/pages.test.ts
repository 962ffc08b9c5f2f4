import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path/posix';
import test from 'ava';
import { allowedImports } from '../architecture/modules.ts';
import { readSources } from '../architecture/sources.ts';
import { captureAll, pages, readPage } from './pages.ts';

const protocol = readPage('docs/internals/protocol.md');
const sources = readSources('src');
const sourcesAndTests = [...sources, ...readSources('test')];

const countTo = (length: number): string[] => Array.from({ length }, (_, index) => `${index + 1}`);
const toAnchor = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');

test('the rules and invariants in protocol.md are numbered consecutively from 1', t => {
  const rules = captureAll(protocol, /\*\*Rule (\d+)\./g);
  const invariants = captureAll(protocol, /^\| I(\d+) \|/gm);
  t.true(rules.length >= 11 && invariants.length >= 13);
  t.deepEqual(rules, countTo(rules.length));
  t.deepEqual(invariants, countTo(invariants.length));
});

test('every rule number and invariant number cited in the source or tests exists in protocol.md', t => {
  for (const { path, text } of sourcesAndTests) {
    for (const number of captureAll(text, /\b[Rr]ule (\d+)\b/g)) {
      t.true(protocol.includes(`**Rule ${number}.`), `${path} cites rule ${number}`);
    }
    for (const number of captureAll(text, /\bI(\d+)(?=[:) ,.])/g)) {
      t.true(protocol.includes(`| I${number} |`), `${path} cites I${number}`);
    }
    t.notRegex(text, /\bprotocol(\.md)? P\d/, `${path} cites a nonexistent section`);
  }
});

test('every repository path mentioned in the documentation exists', t => {
  const roots = new Set([
    'src',
    'test',
    'docs',
    'proto',
    'scripts',
    ...Object.keys(allowedImports),
  ]);
  const missing = pages.flatMap(({ path, text }) =>
    captureAll(text, /`(?:\.\/)?([a-z][\w.-]*(?:\/[\w.-]+)+)`/g)
      .filter(name => roots.has(name.split('/')[0] ?? '') && !existsSync(name))
      .map(name => `${path}: ${name}`),
  );
  t.deepEqual(missing, []);
});

test('every documentation file mentioned in the source or tests exists', t => {
  // This table names the pages of earlier releases, and its test fails if one is missing.
  const current = sourcesAndTests.filter(({ path }) => !path.includes('/programs/manual-outputs'));
  const missing = current.flatMap(({ path, text }) =>
    captureAll(text, /\b(docs\/[\w/-]+\.md)/g)
      .filter(page => !existsSync(page))
      .map(page => `${path}: ${page}`),
  );
  t.deepEqual(missing, []);
});

test('every npm script mentioned in the documentation exists in package.json', t => {
  const { scripts } = JSON.parse(readPage('package.json')) as { scripts: object };
  const names = pages.flatMap(({ text }) => captureAll(text, /npm run (\w[\w:]*)/g));
  t.deepEqual(
    names.filter(name => !(name in scripts)),
    [],
  );
});

test('the architecture page has a table row for every module', t => {
  const page = readPage('docs/internals/architecture.md');
  t.deepEqual(
    Object.keys(allowedImports).filter(name => !page.includes(`| \`${name}\` |`)),
    [],
  );
});

test('every message quoted in the troubleshooting page occurs in the source', t => {
  // Join string literals that are split across lines.
  const code = sources.map(({ text }) => text.replaceAll(/['"`] \+\s+['"`]/g, '')).join('\n');
  const messages = captureAll(readPage('docs/operations/troubleshooting.md'), /^\| `([^`]+)`/gm);
  t.true(messages.length >= 20);
  const fragments = messages.flatMap(message => message.split('…'));
  t.deepEqual(
    fragments.filter(fragment => !code.includes(fragment)),
    [],
  );
});

test('every relative link in the documentation points to an existing file and heading', t => {
  for (const { path, text } of pages) {
    for (const link of captureAll(text, /\]\((?!https?:)([^)]+)\)/g)) {
      const [file = '', anchor] = link.split('#');
      const target = file === '' ? path : join(dirname(path), file);
      t.true(existsSync(target), `${path}: ${link}`);
      if (anchor === undefined) continue;
      const anchors = captureAll(readPage(target), /^#+ (.+)$/gm).map(toAnchor);
      t.true(anchors.includes(anchor), `${path}: ${link}`);
    }
  }
});

test('the table of the manual or that of the internals lists each page', t => {
  const isInternal = (path: string): boolean => path.startsWith('docs/internals/');
  const indexes = ['docs/README.md', 'docs/internals/README.md'];
  const listed = indexes.flatMap(index =>
    captureAll(readPage(index), /^\| .+? \| (\[.+) \|$/gm)
      .flatMap(links => captureAll(links, /\]\(([^)#]+)\)/g))
      .map(link => join(dirname(index), link))
      .filter(path => isInternal(path) === isInternal(index)),
  );
  const missing = pages
    .map(({ path }) => path)
    .filter(path => path.startsWith('docs/') && ![...indexes, ...listed].includes(path));
  t.deepEqual(missing, []);
});
