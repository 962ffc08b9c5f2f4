import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Queue } from '../../../src/sdk/jobs/index.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingRelease, type Release } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { ReleaseProject } from './release-project.ts';

type CodeBlock = {
  readonly page: string;
  readonly language: string;
  /** The file name that follows the language, or else the block's number among the page's programs. */
  readonly name: string;
  readonly text: string;
};

/** How a JavaScript block of the manual is checked. */
export type Expectation =
  /** It runs to its end and prints this. */
  | RegExp
  /** It runs until it is stopped, and processes a job of the queue `mail`. */
  | 'mail worker'
  /** It starts the servers of its configuration file itself, and writes a key. */
  | 'embeds servers'
  /** It is a state machine, which the servers load. */
  | 'machine'
  /** It is a later version of a state machine, which only needs to be a valid definition. */
  | 'next version';

/** Declares a test that runs every JavaScript block of a release's manual, keyed by `PAGE#NAME`. */
export function testManualPrograms(
  release: Release,
  expectations: Readonly<Record<string, Expectation>>,
): void {
  const title = `the programs in the manual of ${release} run against the current build`;
  testUnless(missingRelease(release))(title, async t => {
    const project = await ReleaseProject.create(t, release);
    const blocks = listCodeBlocks(project).filter(({ language }) => language === 'js');
    t.deepEqual(new Set(blocks.map(toKey)), new Set(Object.keys(expectations)));

    const cluster = await TestCluster.create(t, { count: 1, timing: 'default' });
    for (const block of blocks) {
      project.write(
        join(toDirectory(block), toFileName(block)),
        project.redirect(block.text, cluster.url),
      );
    }
    const machines = blocks
      .filter(block => expectations[toKey(block)] === 'machine')
      .flatMap(block => ['--machine', join(project.root, toDirectory(block), toFileName(block))]);
    cluster.extraFlags.set('n0', machines);
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.leader();

    for (const block of blocks) {
      const expectation = expectations[toKey(block)];
      const target = expectation === 'embeds servers' ? await TestCluster.create(t) : cluster;
      const configuration = readFileSync(join(target.folder, 'client.json'), 'utf8');
      project.write(join(toDirectory(block), 'cluster-configuration.json'), configuration);
      if (expectation === 'mail worker') await checkWorker(t, project, block, cluster.url);
      else await checkProgram(t, project, block, toOutput(expectation));
    }
  });
}

/** Declares a test that runs the `count` curl commands of a release's manual, in their order. */
export function testManualRequests(release: Release, count: number): void {
  const title = `the curl commands in the manual of ${release} return the documented fields`;
  testUnless(missingRelease(release))(title, async t => {
    const project = await ReleaseProject.create(t, release);
    const cluster = await TestCluster.start(t);
    const requests = listRequests(listCodeBlocks(project));
    t.is(requests.length, count);
    for (const { command, documented } of requests) {
      const redirected = project.redirect(command, cluster.url);
      if (!redirected.includes(cluster.url)) throw new Error(`unknown target in: ${command}`);
      const { status, body } = await runCurl(redirected, project.root);
      const context = `${command}\n${status} ${body}`;
      t.true(status >= 200 && status < 300, context);
      if (documented === undefined) continue;
      const fields = Object.keys(JSON.parse(body));
      const missing = Object.keys(JSON.parse(documented)).filter(name => !fields.includes(name));
      t.deepEqual(missing, [], context);
    }
  });
}

const toKey = ({ page, name }: CodeBlock): string => `${page}#${name}`;
const toDirectory = ({ page }: CodeBlock): string => join('programs', page);
const toFileName = ({ name }: CodeBlock): string => (name.endsWith('.mjs') ? name : `${name}.mjs`);

function toOutput(expectation: Expectation | undefined): RegExp {
  if (expectation instanceof RegExp) return expectation;
  return expectation === 'embeds servers' ? /election won: leader of term/ : /^$/;
}

function listCodeBlocks(project: ReleaseProject): CodeBlock[] {
  return project.listPages().flatMap(page => {
    let programCount = 0;
    const matches = [...project.read(page).matchAll(/^```(\w+) ?(\S*)\n(.*?)^```/gms)];
    return matches.map(([, language = '', fileName, text = '']) => {
      if (language === 'js' && !fileName) programCount += 1;
      return { page, language, name: fileName || String(programCount), text };
    });
  });
}

async function checkProgram(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  output: RegExp,
): Promise<void> {
  const { stdout, ...exit } = await project.runNode(toDirectory(block), [toFileName(block)]);
  t.deepEqual(exit, { isSuccess: true, stderr: '' }, toKey(block));
  t.regex(stdout, output, toKey(block));
}

async function checkWorker(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  url: string,
): Promise<void> {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const running = project.runNode(toDirectory(block), [toFileName(block)], stop.signal);
  const queue = new Queue(url, 'mail');
  const { id } = await queue.add('welcome', { to: 'ada' });
  const job = await queue.finished(id, { waitMs: 60_000 });
  stop.abort();
  t.is((await running).stderr, '', toKey(block));
  t.like(job, { state: 'done', result: 'sent to ada' }, toKey(block));
}

/** A JSON block after a shell block documents the response to its last command. */
function listRequests(blocks: readonly CodeBlock[]) {
  return blocks.flatMap(({ page, language, text }, index) => {
    if (language !== 'sh') return [];
    const next = blocks[index + 1];
    const response = next?.page === page && next.language === 'json' ? next.text : undefined;
    const commands = text.split('\n').filter(line => line.startsWith('curl '));
    return commands.map((command, place) => ({
      command,
      documented: place === commands.length - 1 ? response : undefined,
    }));
  });
}

function runCurl(command: string, cwd: string): Promise<{ status: number; body: string }> {
  // A stream (curl -N) never ends, so curl stops at its time limit and exits with an error.
  const limitSeconds = /^curl -\w*N/.test(command) ? 3 : 60;
  const line = `${command} -m ${limitSeconds} -w '\\n%{http_code}'`;
  return new Promise(done => {
    execFile('sh', ['-c', line], { cwd }, (_, stdout) => {
      const end = stdout.lastIndexOf('\n');
      done({ status: Number(stdout.slice(end + 1)), body: stdout.slice(0, end) });
    });
  });
}
