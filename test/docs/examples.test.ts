import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { readSources } from '../architecture/sources.ts';
import { captureAll, pages, readPage } from './pages.ts';

/** `path` is the example's file in the compiled project. */
type Example = { readonly path: string; readonly text: string };

const compilerOptions = {
  module: 'NodeNext',
  target: 'ES2025',
  lib: ['ES2025'],
  types: ['node'],
  typeRoots: [resolve('node_modules/@types')],
  strict: true,
  checkJs: true,
  noEmit: true,
  // The package test checks the declaration files themselves.
  skipLibCheck: true,
};

/**
 * Asks for a type annotation in JavaScript, which has none. Turning `noImplicitAny` off would also
 * make the state of every state machine `any`.
 */
const implicitAny = /^\S+js\(\d+,\d+\): error TS70(?:06|31|53):/;

const fence = /^( *)```(js|javascript|mjs|cjs|ts|typescript|mts|cts)\b *(.*)\n([\s\S]*?)^\1```$/gm;

/**
 * Lists the code blocks of a page, padded so that the compiler reports the page's line numbers. A
 * block that starts with "```js NAME" is the file NAME, which the page's other blocks can import.
 */
function listCodeBlocks({ path, text }: Example): Example[] {
  return [...text.matchAll(fence)].map(({ 2: language = '', 3: name, 4: code = '', index }) => {
    const line = text.slice(0, index).split('\n').length;
    const extension = `${language.startsWith('c') ? 'c' : 'm'}${language.includes('j') ? 'js' : 'ts'}`;
    return { path: join(path, name || `${line}.${extension}`), text: '\n'.repeat(line) + code };
  });
}

const programs = readdirSync('docs/examples')
  .filter(name => /\.[cm]?[jt]s$/.test(name))
  .map(name => `docs/examples/${name}`)
  .map(path => ({ path, text: readPage(path) }));

/** The names that an `@example` of the SDK may use without declaring them. */
const commentScope = `
import { createClient } from 'gossip-raft/client';
import { FlowProducer, Queue, Worker } from 'gossip-raft/jobs';
const client = createClient({ endpoints: [] });
const queue = new Queue(client, 'mail');
const id = 'j-1';
`;

const comments = readSources('src/sdk').flatMap(({ path, text }) =>
  captureAll(text, /@example(.*?)\*\//gs).map((code, index) => ({
    path: join(path, `${index + 1}.mjs`),
    text: `${commentScope}{${code.replaceAll(/^ *\*/gm, '')}}`,
  })),
);

/** Compiles the examples in a project that depends on the built package, and lists the errors. */
function findTypeErrors(t: ExecutionContext, examples: readonly Example[]): string[] {
  const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-examples-'));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  const files = examples.map(({ path }) => path);
  const project = { path: 'tsconfig.json', text: JSON.stringify({ compilerOptions, files }) };
  for (const { path, text } of [project, ...examples]) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text, { flag: 'wx' });
  }
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(resolve('.'), join(cwd, 'node_modules/gossip-raft'), 'junction');
  symlinkSync(resolve('node_modules/bullmq'), join(cwd, 'node_modules/bullmq'), 'junction');
  const compiler = resolve('node_modules/@typescript/native/bin/tsc');
  const { stdout, stderr } = spawnSync(process.execPath, [compiler, '--pretty', 'false'], {
    cwd,
    encoding: 'utf8',
  });
  return `${stdout}${stderr}`.split(/\n(?! )/).filter(error => error && !implicitAny.test(error));
}

test("every example in the documentation type-checks against the package's declarations", t => {
  const blocks = pages.flatMap(listCodeBlocks);
  t.true(blocks.length >= 20 && programs.length >= 7 && comments.length >= 15);
  // The compiler must report this mistake, which shows that it checks the examples.
  const mistake = listCodeBlocks({
    path: 'mistake.md',
    text: "```js\nimport { runServer } from 'gossip-raft';\nrunServer({ nodeId: 0 });\n```",
  });
  const errors = findTypeErrors(t, [...blocks, ...programs, ...comments, ...mistake]);
  const isExpected = (error: string): boolean => error.startsWith('mistake.md/1.mjs(3,');
  t.deepEqual(
    errors.filter(error => !isExpected(error)),
    [],
  );
  t.true(errors.some(isExpected));
});
