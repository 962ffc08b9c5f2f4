import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createClient } from '../../src/sdk/client.ts';
import { DevProject } from '../fixtures/dev-project.ts';
import { freePorts, reservePortBlock } from '../fixtures/free-ports.ts';
import { testOnPosix } from '../fixtures/prerequisites.ts';
import { until } from '../fixtures/until.ts';

/* Tests that a command that would delete or replace more than it names asks for `--yes`. */

const port = await reservePortBlock();

async function start(t: ExecutionContext, settings: object = {}) {
  const project = new DevProject(t, 'shop', port);
  const nodes = { n0: { host: 'localhost', port } };
  project.write('cluster-configuration.json', JSON.stringify({ nodes, ...settings }));
  const [httpPort] = await freePorts(1);
  const url = `http://127.0.0.1:${httpPort}`;
  project.start('server', 'n0', '--http', `${httpPort}`);
  await until('the server', () =>
    fetch(`${url}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  const run = (command: string) => project.cli(...command.split(' '));
  const refuses = (command: string, loss: RegExp) =>
    t.throwsAsync(run(command), {
      code: 1,
      message: new RegExp(`${loss.source}.*nothing was changed.*--yes`),
    });
  return { project, url, run, refuses };
}

test.serial('trim and retention keep the entries that they do not name', async t => {
  const { url, run, refuses } = await start(t);
  const client = createClient({ endpoints: [url] });
  t.teardown(() => client.close());
  const { log } = client;
  const count = async () => (await log.read()).entries.length;
  for (const stream of [
    'customers/17',
    'customers/17/a',
    'customers/170',
    'eu/orders/1',
    'eu/orders-old',
    'logs/web',
  ])
    await log.append([{}], { stream });
  await refuses('trim --prefix customers/17', /such as "customers\/170"/);
  await refuses('retention set eu/orders 3650d', /such as "eu\/orders-old"/);
  await run('retention set eu/orders/ 3650d');
  for (const flags of ['--older-than 1s', '--before 5', '--prefix eu/'])
    await refuses(`trim ${flags}`, /the rule for "eu\/orders\/" keeps/);
  t.is(await count(), 6);

  await run('trim --before 2');
  await run('trim --prefix customers/17 --yes');
  await run('trim --prefix eu/orders/');
  t.is(await count(), 2);

  const consumer = new AbortController();
  await t.throwsAsync(
    log.consume(
      'index',
      (_, { commit }) => commit().then(() => consumer.abort(new Error('done'))),
      { prefix: 'logs/', signal: consumer.signal },
    ),
    { message: 'done' },
  );
  await log.append([{}], { stream: 'logs/web' });
  t.regex(await run('trim --prefix logs/ --dry-run --json'), /"consumers":\s*\[\s*"index"/);
});

test.serial(
  'retention remove keeps a rule if the limit behind it would delete entries',
  async t => {
    const { url, run, refuses } = await start(t);
    const client = createClient({ endpoints: [url] });
    t.teardown(() => client.close());
    await run('retention set mail/ 9d --max-size 1M');
    await run('retention set mail/legal/ 9d');
    const entries = Array.from({ length: 1500 }, () => ({ text: 'x'.repeat(1000) }));
    await client.log.append(entries, { stream: 'mail/legal/1' });
    await until('the size', async () => /mail\/legal\/.*MiB/.test(await run('retention list')));
    await refuses('retention remove mail/legal/', /its size would trim up to/);
    t.regex(await run('retention remove mail/legal/ --yes'), /removed the rule/);
  },
);

testOnPosix('services')(
  'deploy keeps the services of another project and of an inactive profile',
  async t => {
    const [agentPort, gatewayPort] = await freePorts(2);
    const { project, url, run, refuses } = await start(t, {
      workloads: { drivers: ['mock'], agentPort, gatewayPort },
    });
    const write = (folder: string, services: object) =>
      project.write(
        `${folder}/deploy/compose.yaml`,
        JSON.stringify({ 'x-service-type': 'Mock', services }),
      );
    write('shop', { shop: {}, mail: { profiles: ['all'] } });
    write('blog', { blog: {}, shop: {} });
    write('wiki', { wiki: {} });
    await run('deploy shop/deploy --profile all');
    await refuses('deploy blog/deploy', /"deploy", which comes from another project .*shop/);
    await refuses('deploy wiki/deploy --name deploy', /services are all different/);
    await refuses('deploy shop/deploy', /inactive profile \(mail\)/);
    t.regex(await run('deploy shop/deploy --profile all'), /nothing has changed/);
    t.regex(await run(`deploy blog/deploy --yes --url ${url}`), /^blog/);
    await run('service scale deploy blog 2');
    await refuses(`deploy shop/deploy --url ${url}`, /another project .*blog/);
    renameSync(join(project.folder, 'blog'), join(project.folder, 'moved'));
    t.regex(await run('deploy moved/deploy'), /^blog/);
  },
);

test.serial("tls issue keeps another cluster's CA in the output directory", async t => {
  const project = new DevProject(t, 'shop', port);
  for (const name of ['test', 'prod'])
    await project.cli('init', '--dir', name, `n0=localhost:${port}`);
  const readCa = () => readFileSync(join(project.folder, 'prod/tls/ca.pem'), 'utf8');
  const ca = readCa();
  const command = 'tls issue user ada --config test/cluster-configuration.json --out prod/tls';
  await t.throwsAsync(project.cli(...command.split(' ')), { message: /another CA.*--yes/ });
  t.is(readCa(), ca);
});
