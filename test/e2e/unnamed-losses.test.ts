import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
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
