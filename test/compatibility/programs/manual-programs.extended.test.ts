import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue } from '../../../src/sdk/jobs/index.ts';
import { missingPostgres, startPostgres } from '../../fixtures/postgres.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingHistory } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { pastReleases, type Release } from '../release-table.ts';
import { type CodeBlock, listCodeBlocks } from './code-blocks.ts';
import { manualOutputs } from './manual-outputs.ts';
import { ReleaseProject } from './release-project.ts';
import { addsCoverage } from './test-selection.ts';

const toKey = ({ page, name }: CodeBlock): string => `${page}#${name}`;
const toDirectory = ({ page }: CodeBlock): string => join('programs', page);
const toFileName = ({ name }: CodeBlock): string => (name.endsWith('.mjs') ? name : `${name}.mjs`);

const missing = missingHistory();
const covered = new Set<string>();
for (const release of pastReleases) {
  const blocks = missing ? [] : listCodeBlocks(release).filter(({ language }) => language === 'js');
  const programs = blocks.filter(block => {
    const texts = [block, ...listMachines(block, blocks)].map(({ text }) => text);
    return addsCoverage(covered, [texts.join('')]);
  });
  if (missing === undefined && programs.length === 0) continue;
  const needsPostgres = Object.values(manualOutputs[release] ?? {}).includes('read model');
  testUnless(missing ?? (needsPostgres ? missingPostgres() : undefined))(
    `the programs that are new in the manual of ${release} run against the current build`,
    t => checkPrograms(t, release, programs, blocks),
  );
}

/** A program imports its state machines from the named blocks of its page. */
function listMachines(program: CodeBlock, blocks: readonly CodeBlock[]): CodeBlock[] {
  return blocks.filter(
    ({ page, name }) => page === program.page && program.text.includes(`from './${name}'`),
  );
}

async function checkPrograms(
  t: ExecutionContext,
  release: Release,
  programs: readonly CodeBlock[],
  blocks: readonly CodeBlock[],
): Promise<void> {
  const outputs = manualOutputs[release] ?? {};
  const unusedKeys = Object.keys(outputs).filter(key => !programs.map(toKey).includes(key));
  t.deepEqual(unusedKeys, []);

  const project = await ReleaseProject.create(t, release);
  const cluster = await TestCluster.create(t, { count: 1, timing: 'default' });
  const toPath = (block: CodeBlock): string => join(toDirectory(block), toFileName(block));
  for (const block of blocks)
    project.write(toPath(block), project.redirect(block.text, cluster.url));
  const machines = new Set(programs.flatMap(program => listMachines(program, blocks)));
  const flags = [...machines].flatMap(block => ['--machine', join(project.root, toPath(block))]);
  cluster.extraFlags.set('n0', flags);
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();

  for (const block of programs) {
    const output = outputs[toKey(block)];
    const target = block.text.includes('runServer') ? await TestCluster.create(t) : cluster;
    const configuration = readFileSync(join(target.folder, 'client.json'), 'utf8');
    project.write(join(toDirectory(block), 'cluster-configuration.json'), configuration);
    if (output === 'mail worker') await checkWorker(t, project, block, cluster.url);
    else if (output === 'read model') await checkReadModel(t, project, block, cluster.url);
    else await checkProgram(t, project, block, output);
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

async function checkWorker(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  url: string,
): Promise<void> {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const running = project.runNode(toDirectory(block), [toFileName(block)], { signal: stop.signal });
  const queue = new Queue(url, 'mail');
  const { id } = await queue.add('welcome', { to: 'ada' });
  const job = await queue.finished(id, { waitMs: 60_000 });
  stop.abort();
  t.is((await running).stderr, '', toKey(block));
  t.like(job, { state: 'done', result: 'sent to ada' }, toKey(block));
}

async function checkReadModel(
  t: ExecutionContext,
  project: ReleaseProject,
  block: CodeBlock,
  url: string,
): Promise<void> {
  const { pool, variables } = await startPostgres(t);
  const tables = listCodeBlocks(project.release).find(
    ({ page, language }) => page === block.page && language === 'sql',
  );
  await pool.query(tables?.text ?? '');
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const options = { signal: stop.signal, env: variables };
  const running = project.runNode(toDirectory(block), [toFileName(block)], options);
  const client = createClient({ endpoints: [url] });
  t.teardown(() => client.close());
  await client.log.append([{ amount: 5 }, { amount: 7 }], { stream: 'accounts/ada' });
  const readBalance = async () =>
    (await pool.query("SELECT total FROM balances WHERE account = 'accounts/ada'")).rows[0];
  const balance = await until('the balance', readBalance, 60_000);
  stop.abort();
  t.is((await running).stderr, '', toKey(block));
  t.deepEqual(balance, { total: '12' }, toKey(block));
}
