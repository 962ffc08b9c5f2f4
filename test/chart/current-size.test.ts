import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';
import { chart, render, renderText, testWithHelm } from './render.ts';

/** Renders the chart with `replicas: null`, against an API server whose StatefulSet has `replicas`. */
async function renderWithLookup(t: ExecutionContext, replicas: number): Promise<string> {
  const objects = await render();
  const groupVersions = [...new Set<string>(objects.map(({ apiVersion }) => apiVersion))];
  const listResources = (groupVersion: string) => ({
    groupVersion,
    resources: objects
      .filter(({ apiVersion }) => apiVersion === groupVersion)
      .map(({ kind }) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true })),
  });
  const groups = groupVersions
    .filter(name => name !== 'v1')
    .map(groupVersion => {
      const [name, version] = groupVersion.split('/');
      return { name, versions: [{ groupVersion, version }] };
    });
  const bodies: Record<string, object> = {
    '/version': { major: '1', minor: '34', gitVersion: 'v1.34.0' },
    '/api': { versions: ['v1'] },
    '/api/v1': listResources('v1'),
    '/apis': { groups },
    ...Object.fromEntries(groupVersions.map(name => [`/apis/${name}`, listResources(name)])),
    '/apis/apps/v1/namespaces/shop/statefulsets/gossip-raft': {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      spec: { replicas },
    },
  };
  const server = createServer((request, response) => {
    const body = bodies[request.url?.split('?')[0] ?? ''];
    response.writeHead(body === undefined ? 404 : 200, { 'content-type': 'application/json' });
    response.end(JSON.stringify(body));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-chart-'));
  t.teardown(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const kubeconfig = join(folder, 'config');
  writeFileSync(
    kubeconfig,
    JSON.stringify({
      clusters: [{ name: 'test', cluster: { server: url } }],
      contexts: [{ name: 'test', context: { cluster: 'test' } }],
      'current-context': 'test',
    }),
    { mode: 0o600 },
  );
  const args = ['template', 'gossip-raft', chart, '--namespace=shop', '--set=replicas=null'];
  const flags = ['--dry-run=server', '--is-upgrade', '--disable-openapi-validation'];
  const env = { ...process.env, KUBECONFIG: kubeconfig, KUBECACHEDIR: folder };
  return (await promisify(execFile)('helm', [...args, ...flags], { env })).stdout;
}

testWithHelm('replicas: null keeps the size that the StatefulSet has', async t => {
  for (const replicas of [5, 0])
    t.is(await renderWithLookup(t, replicas), await renderText({ replicas }));
});

testWithHelm('replicas: null fails if Helm finds no StatefulSet', async t => {
  await t.throwsAsync(renderText({ replicas: null }), { message: /set replicas to a number/ });
});
