import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { createClient } from '../../../src/sdk/client.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { missingPostgres, startPostgres } from '../../fixtures/postgres.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { previousRelease } from '../release-table.ts';
import { type CodeBlock, listCodeBlocks } from './code-blocks.ts';
import { manualOutputs } from './manual-outputs.ts';
import { ReleaseProject } from './release-project.ts';

const toKey = ({ page, name }: CodeBlock): string => `${page}#${name}`;
const toDirectory = ({ page }: CodeBlock): string => join('programs', page);
const toFileName = ({ name }: CodeBlock): string => (name.includes('.') ? name : `${name}.mjs`);

const missing = missingRelease(previousRelease);
const allBlocks = missing ? [] : listCodeBlocks();
const allPrograms = allBlocks.filter(({ language }) => language === 'js');

testUnless(missing)(`each expected output belongs to a program of ${previousRelease}`, t => {
  const keys = allPrograms.map(toKey);
  t.deepEqual(
    Object.keys(manualOutputs).filter(key => !keys.includes(key)),
    [],
  );
});

for (const page of new Set(allPrograms.map(({ page }) => page))) {
  const programs = allPrograms.filter(block => block.page === page);
  const needsPostgres = programs.some(block => manualOutputs[toKey(block)] === 'read model');
  const test = testUnless(needsPostgres ? missingPostgres() : undefined);
  const title = `the programs in ${page} of ${previousRelease} run with the current SDK against`;
  test(`${title} current servers`, t => checkPage(t, programs));
  // A program that starts servers gets those of its SDK.
  const clients = programs.filter(({ text }) => !/runServer|gossip-raft\/testing/.test(text));
  if (clients.length > 0)
    test(`${title} released servers`, t =>
      checkPage(t, clients, buildRelease(previousRelease).main));
}

/** Runs a page's programs in order, on a new cluster. `main` replaces the current servers. */
async function checkPage(
  t: ExecutionContext,
  programs: readonly CodeBlock[],
  main?: string,
): Promise<void> {
  const project = await ReleaseProject.create(t);
  const cluster = await TestCluster.create(t, { count: 1, timing: 'default' });
  const toPath = (block: CodeBlock): string => join(toDirectory(block), toFileName(block));
  for (const block of allBlocks.filter(({ language }) => ['js', 'html'].includes(language)))
    project.write(toPath(block), project.redirect(block.text, cluster.url));
  // A program imports its state machines from the named blocks of its page.
  const machines = programs
    .filter(({ text }) => text.includes('export default defineMachine'))
    .filter(({ name }) => programs.some(({ text }) => text.includes(`from './${name}'`)));
  const flags = machines.flatMap(block => ['--machine', join(project.root, toPath(block))]);
  cluster.extraFlags.set('n0', flags);
  cluster.startServer('n0', [], main);
  cluster.startGateway(main);
  await cluster.leader();

  for (const block of programs) {
    const output = manualOutputs[toKey(block)];
    const target = block.text.includes('runServer') ? await TestCluster.create(t) : cluster;
    // `connect()` takes a copy in another folder for that of a second checkout, and refuses it.
    const configuration = join(project.root, toDirectory(block), 'cluster-configuration.json');
    rmSync(configuration, { force: true });
    symlinkSync(join(target.folder, 'client.json'), configuration);
    if (output === 'read model') await checkReadModel(t, project, block, cluster.url);
    else if (output === 'chat') await checkChat(t, project, block, cluster.url);
    else if (output !== 'module') await checkProgram(t, project, block, output);
  }
}

async function checkProgram(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  output: RegExp | undefined,
): Promise<void> {
  const { stdout, ...exit } = await project.runNode(toDirectory(block), [toFileName(block)]);
  t.deepEqual(exit, { isSuccess: true, stderr: '' }, toKey(block));
  if (output !== undefined) t.regex(stdout, output, toKey(block));
}

/** Starts a program that never ends. Returns a function that stops it and checks that it printed no error. */
function startBlock(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  { env, args = [] }: { readonly env: NodeJS.ProcessEnv; readonly args?: readonly string[] },
): () => Promise<void> {
  const stopper = new AbortController();
  t.teardown(() => stopper.abort());
  const options = { signal: stopper.signal, env };
  const running = project.runNode(toDirectory(block), [toFileName(block), ...args], options);
  return async () => {
    stopper.abort();
    t.is((await running).stderr, '', toKey(block));
  };
}

async function checkReadModel(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  url: string,
): Promise<void> {
  const { pool, variables } = await startPostgres(t);
  const tables = allBlocks.find(({ page, language }) => page === block.page && language === 'sql');
  await pool.query(tables?.text ?? '');
  const stop = startBlock(t, project, block, { env: variables });
  const client = createClient({ endpoints: [url] });
  t.teardown(() => client.close());
  await client.log.append([{ amount: 5 }, { amount: 7 }], { stream: 'accounts/ada' });
  const readBalance = async () =>
    (await pool.query("SELECT total FROM balances WHERE account = 'accounts/ada'")).rows[0];
  const balance = await until('the balance', readBalance, 60_000);
  await stop();
  t.deepEqual(balance, { total: '12' }, toKey(block));
}

async function checkChat(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  url: string,
): Promise<void> {
  const [port] = await freePorts(1);
  const env = { PORT: `${port}`, CHAT_USERS: 'ada:secret' };
  const stop = startBlock(t, project, block, { env, args: [url] });
  const headers = { authorization: `Basic ${btoa('ada:secret')}` };
  const send = (path: string, request?: RequestInit) =>
    fetch(`http://127.0.0.1:${port}${path}`, { headers, ...request });
  await until('the page', () => send('/').catch(() => undefined), 60_000);
  t.is((await send('/reply', { method: 'PUT', body: 'hello' })).status, 204);
  const conversation = await until('the end of the reply', async () => {
    const text = await (await send('/export')).text();
    return text.includes('"type":"end"') && text;
  });
  await stop();
  t.regex(conversation, /"type":"text","text":"[^"]*hello".*"state":"done"/s);
}
