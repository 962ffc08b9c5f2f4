import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import test from 'ava';
import { ServiceCluster } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';
import { writeProject } from '../orchestrator/compose/projects.ts';

/* Tests `gossip-raft deploy` as a user runs it in a project folder. */

function run(folder: string, args: readonly string[], variables: NodeJS.ProcessEnv = {}) {
  const options = { cwd: folder, env: { ...process.env, ...variables }, encoding: 'utf8' } as const;
  return spawnSync(process.execPath, [resolve('dist/main.js'), ...args], options);
}

test.serial('deploy --check needs no cluster, and prints the settings or all errors', t => {
  const folder = writeProject(t, {
    'compose.yaml': 'services:\n  web: {image: nginx, ports: ["80:80"], cap_add: [NET_ADMIN]}\n',
    'bad.yaml': 'services:\n  web:\n    restart: sometimes\n  db:\n    build: .\n',
  });
  const valid = run(folder, ['deploy', '--check', '--json']);
  t.is(valid.status, 0, valid.stderr);
  const report = JSON.parse(valid.stdout);
  t.like(report, { ok: true, name: 'shop', services: ['web'], errors: [], fenced: ['web'] });
  t.regex(run(folder, ['deploy', '--check']).stdout, /^note: these services stop .*: web\. Set/m);
  t.deepEqual(report.workloads.allow, {
    ...{ images: ['nginx'], pull: true, defaultCapabilities: true },
    ...{ capabilities: ['NET_ADMIN'], lowPorts: true },
  });
  const invalid = run(folder, ['deploy', '--check', '-f', 'compose.yaml', '-f', 'bad.yaml']);
  t.is(invalid.status, 1);
  t.regex(invalid.stdout, /^error: bad.yaml: line 3, .*\nerror: bad.yaml: line 5, .*2 errors\n$/s);
});

test.serial(
  'deploy runs two projects side by side with their variables, and shows no secret',
  async t => {
    const fleet = await ServiceCluster.start(t, undefined, 'process', { hasTextRecords: true });
    const { cluster } = fleet;
    const secret = 'correct-horse-battery';
    const program =
      'console.log(process.env.WORD, process.env.KEY.length); setInterval(() => {}, 1000)';
    const file = (service: string): string => `
x-service-type: Process
services:
  ${service}:
    command: ${JSON.stringify([process.execPath, '-e', program])}
    environment: {WORD: "%{WORD:-placeholder} $$5"}
    env_file: keys.env
`;
    const folder = writeProject(t, {
      ...{ 'blog/compose.yaml': file('posts'), 'wiki/compose.yaml': file('pages') },
      ...{ 'blog/keys.env': `KEY=${secret}`, 'wiki/keys.env': 'KEY=', 'blog/.env': 'WORD=café' },
    });
    const config = ['--config', join(cluster.folder, 'client.json')];
    const blog = run(join(folder, 'blog'), ['deploy', '--json', ...config]);
    t.is(blog.status, 0, blog.stderr);
    t.like(JSON.parse(blog.stdout), {
      name: 'blog',
      changed: true,
      instances: [{ service: 'posts' }],
    });
    const wiki = run(folder, ['deploy', 'wiki/compose.yaml', '--url', cluster.url], {
      WORD: 'naïve',
    });
    t.regex(wiki.stdout, /^pages\t/, wiki.stderr);
    await fleet.waitForHealthy(2);
    for (const [name, expected] of [
      ['blog', 'café $5 21'],
      ['wiki', 'naïve $5 0'],
    ] as const) {
      await until(`the output of ${name}`, async () =>
        (await cluster.send('GET', `/v1/deployments/${name}/logs`)).body.includes(expected),
      );
    }
    const plan = run(folder, ['deploy', 'wiki', '--name', 'blog', '--plan', ...config]);
    t.regex(plan.stderr, /this replaces the deployment "blog"/);

    const { answer } = await fleet.client.query(
      'services.get',
      { name: 'blog' },
      { consistency: 'lease' },
      10_000,
    );
    const textFiles = readdirSync(cluster.folder, { recursive: true, encoding: 'utf8' }).filter(
      path => path.endsWith('.txt'),
    );
    t.true(textFiles.some(path => path.endsWith('logs.txt')));
    for (const text of [
      JSON.stringify(answer),
      ...cluster.ids.map(id => cluster.output(id)),
      ...textFiles.map(path => readFileSync(join(cluster.folder, path), 'utf8')),
    ])
      t.false(text.includes(secret));
  },
);
