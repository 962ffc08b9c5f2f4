import { freePorts } from '../../fixtures/free-ports.ts';
import { mockVolumeFile, waitForVolume } from '../../fixtures/mock-volume.ts';
import { until } from '../../fixtures/until.ts';
import type { CheckedGateway } from './checked-gateway.ts';

/* Sequences of requests that get every successful response, with lists that are not empty. */

export async function tourAccess(api: CheckedGateway): Promise<void> {
  const path = ['ada'];
  await api.call('PUT /v1/auth/roles/{name}', { path, body: { grants: [] } });
  await api.call('PUT /v1/auth/roles/{name}', { path, body: { grants: ['keys:read'] } });
  await api.call('PATCH /v1/auth/roles/{name}', { path, body: { add: ['journal:read'] } });
  await api.call('POST /v1/auth/users', { body: { name: 'ada' } });
  await api.call('PATCH /v1/auth/users/{name}', { path, body: { add: ['ada'] } });
  const body = { user: 'ada', ttlMs: 600_000 };
  const { id } = await api.call<{ id: string }>('POST /v1/auth/tokens', { body });
  await api.call('DELETE /v1/auth/tokens/{id}', { path: [id] });
  await api.call('POST /v1/auth/certificates/revoke', { body: { certificate: 'ab', force: true } });
  for (const name of ['whoami', 'users', 'roles', 'tokens', 'certificates', 'audit'])
    await api.call(`GET /v1/auth/${name}`);
  await api.call('DELETE /v1/auth/users/{name}', { path });
  await api.call('DELETE /v1/auth/roles/{name}', { path });
}

type Deployment = {
  services: { instances: { id: string; state: string; addresses: unknown[] }[] }[];
};

export async function tourServices(api: CheckedGateway): Promise<void> {
  await until('both nodes to accept services', async () => {
    const { nodes } = await api.call<{ nodes: { state: string }[] }>('GET /v1/nodes');
    return nodes.filter(({ state }) => state === 'open').length === 2;
  });
  const path = ['shop'];
  const [port] = await freePorts(1);
  const program =
    "console.log('started'); require('node:http').createServer().listen(process.env.PORT)";
  const web = { command: [process.execPath, '-e', program], ports: [`127.0.0.1:${port}:80`] };
  const file = (services: object) => ({ name: 'shop', ServiceType: 'Process', services });
  await api.call('POST /v1/deployments', { body: file({ web }) });
  const { id: instance } = await until(
    'a running instance',
    async () => {
      const { services } = await api.call<Deployment>('GET /v1/deployments/{name}', { path });
      return services[0]?.instances.find(({ addresses }) => addresses.length > 0);
    },
    60_000,
  );
  await api.call('GET /v1/instances', { query: 'deployment=shop' });
  const logs = 'GET /v1/deployments/{name}/logs';
  await until('a log line', async () => (await api.send(logs, { path })).text.includes('started'));
  await api.watch(logs, { path, headers: { accept: 'text/event-stream' } }, 'log');
  const otherFile = file({ other: { command: web.command } });
  await api.call('POST /v1/deployments', { query: 'plan=true', body: otherFile });
  await until('the move to be accepted', async () => {
    const move = await api.send('POST /v1/deployments/{name}/migrate', {
      path,
      body: { instance },
    });
    return move.status === 200;
  });
  await api.call('PATCH /v1/deployments/{name}', {
    path,
    body: { services: { web: { replicas: 0 } } },
  });
  await api.call('POST /v1/deployments', { query: 'confirm=true', body: otherFile });
  for (const action of ['restart', 'rollback'])
    await api.call(`POST /v1/deployments/{name}/${action}`, { path });
  for (const name of ['deployments', 'placements', 'placement']) await api.call(`GET /v1/${name}`);
  await api.call('GET /v1/placements/{name}', { path });
  await api.call('PATCH /v1/placement', { body: { weights: { same: 50 } } });
  await api.call('DELETE /v1/deployments/{name}', { path });
  await tourVolumes(api);
  for (const action of ['cordon', 'drain', 'uncordon'])
    await api.call(`POST /v1/nodes/{node}/${action}`, { path: ['n1'] });
}

async function tourVolumes(api: CheckedGateway): Promise<void> {
  const path = [mockVolumeFile.name];
  await api.call('POST /v1/deployments', { body: mockVolumeFile });
  await waitForVolume(() => api.call('GET /v1/volumes'));
  await api.call('DELETE /v1/deployments/{name}', { path });
  await api.call('DELETE /v1/volumes/{name}', { path, query: 'volume=data' });
}

export async function tourCluster(api: CheckedGateway): Promise<void> {
  const statusPaths = ['/livez', '/readyz', '/hello', '/metrics', '/openapi.json', '/v1/endpoints'];
  for (const path of statusPaths) await api.call(`GET ${path}`);
  await api.call('GET /v1/diagnostics');
  await api.call('GET /v1/gossip', { query: 'server=n0' });
  const path = ['n9'];
  const [port] = await freePorts(1);
  await api.call('PUT /v1/members/{id}', { path, body: { address: `localhost:${port}` } });
  await api.call('POST /v1/members/{id}/replace', { path });
  for (const query of ['', 'details=true']) await api.call('GET /v1/cluster', { query });
  await api.call('DELETE /v1/members/{id}', { path });
  await until(
    'a transfer',
    async () => (await api.send('POST /v1/leader/transfer')).status === 200,
  );
}
