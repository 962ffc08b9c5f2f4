import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { NodeStatus } from '../../../src/machines/services/node.ts';
import type { ServicesState } from '../../../src/machines/services/state.ts';
import type { InjectedResponse } from '../../fixtures/inject-request.ts';
import { createProcessUnit } from '../../fixtures/service-cluster.ts';
import { badDocuments } from '../../orchestrator/compose/bad-documents.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/* Tests the service routes against in-memory state machines. */

const standing: NodeStatus = {
  ...{ level: 3, cpuMille: 300, memoryMille: 300, shownEpoch: 0, drivers: ['process'] },
  capacity: { cpuMille: 2000, memoryMib: 1000 },
  labels: [{ label: 'disk', value: 'fast' }],
  ...{ driverNotes: [], door: undefined, listensOn: [] },
};
const nodes = ['n0', 'n1', 'n2'].map((name, index) => ({
  ...{ name, incarnation: 1, sequence: 1 },
  standing: { ...standing, level: 3 + index },
}));

function appWithNodes(): InMemoryGateway {
  const app = new InMemoryGateway();
  app.log.tick([{ op: 'services.renew', nodes, leader: 'n0', isFirst: false }]);
  return app;
}

const shopFile = (web: object = {}) => ({
  ...{ name: 'shop', ServiceType: 'Process' },
  services: { web: { command: ['node', 'web.js'], ...web } },
});
type Placed = { readonly instance: string; readonly node: string };
const getInstances = ({ body }: InjectedResponse): readonly Placed[] =>
  body['instances'] as Placed[];
const patch = (app: InMemoryGateway, path: string, body: object) =>
  app.request({ method: 'PATCH', path, body: JSON.stringify(body), headers: json });
/** Reports every instance as healthy, as the agents would. */
function reportAllHealthy({ log }: InMemoryGateway): void {
  const report = {
    is: 'healthy',
    isSuccess: false,
    addresses: [],
    message: encodeUtf8(''),
  } as const;
  const { instances } = log.state.states['services'] as ServicesState;
  for (const [instance, { epoch }] of instances.entries()) {
    log.do({ op: 'services.report', instance, epoch, ...report });
  }
}
const json = { 'content-type': 'application/json' };
const yaml = { 'content-type': 'application/yaml' };

test('POST /v1/deployments places service instances on the least loaded nodes, and posting the same file again changes nothing', async t => {
  const app = appWithNodes();
  const desired = shopFile({ deploy: { replicas: 2 }, expose: [8080] });
  const planned = await app.post('/v1/deployments?plan=true', desired);
  t.like(planned, { status: 200, body: { changes: true } });
  const first = await app.post('/v1/deployments', desired);
  t.like(first, { status: 200, body: { changed: true, leader: 'n0' } });
  t.deepEqual(
    getInstances(first)
      .map(({ node }) => node)
      .sort(),
    ['n0', 'n1'],
  );
  const plans = planned.body['decisions'] as { readonly to: string }[];
  t.deepEqual(
    plans.map(({ to }) => to).toSorted((a, b) => (a < b ? -1 : 1)),
    ['n0', 'n1'],
    'the plan matches the actual placement',
  );
  const redeployment = await app.post('/v1/deployments', desired);
  t.like(redeployment.body, { changed: false });
  t.deepEqual(getInstances(redeployment), getInstances(first));
  const { body } = await app.get('/v1/deployments/shop');
  t.like(body, { name: 'shop', services: [{ name: 'web', replicas: 2 }] });
  t.like((await app.get('/v1/deployments')).body, { deployments: [{ services: ['web'] }] });
  const { placements } = (await app.get('/v1/placements?limit=1')).body as {
    placements: { scores: { node: string; why: string }[] }[];
  };
  t.deepEqual(
    placements[0]?.scores.map(({ node }) => node),
    ['n0', 'n1', 'n2'],
  );
});

test('the HTTP API can migrate a healthy service instance, drain a node, and scale, restart, roll back and delete a deployment', async t => {
  const app = appWithNodes();
  app.log.run({ type: 'raiseLevel', level: supportedFeatureLevel });
  const [placed = { instance: '', node: '' }] = getInstances(
    await app.post('/v1/deployments', shopFile()),
  );
  const move = { instance: placed.instance, to: 'n2' };
  const earlyMigration = await app.post('/v1/deployments/shop/migrate', move);
  t.like(earlyMigration, { status: 409, body: { code: 'cannotMove' } });
  const { epoch } = (
    (await app.get('/v1/deployments/shop')).body['services'] as {
      instances: { epoch: number }[];
    }[]
  )[0]?.instances[0] ?? { epoch: 0 };
  const report = { isSuccess: false, addresses: [], message: '' as never };
  app.log.do({ op: 'services.report', instance: placed.instance, epoch, is: 'healthy', ...report });
  t.like(await app.post('/v1/deployments/shop/migrate', move), { status: 200 });
  const scaled = { services: { web: { replicas: 3 } } };
  t.like(await patch(app, '/v1/deployments/shop', scaled), { status: 200, body: scaled });
  t.like(await app.post('/v1/nodes/n1/drain'), { body: { state: 'draining' } });
  t.like(await app.post('/v1/nodes/n9/drain'), { status: 404 });
  const states = (await app.get('/v1/nodes')).body['nodes'] as { state: string }[];
  t.deepEqual(
    states.map(({ state }) => state),
    ['open', 'draining', 'open'],
  );
  t.is((await app.post('/v1/deployments/shop/restart')).status, 200);
  t.like(await app.post('/v1/deployments/shop/rollback'), { body: { code: 'cannotMove' } });
  await app.post('/v1/deployments', shopFile({ command: ['node', 'next.js'] }));
  t.is((await app.post('/v1/deployments/shop/rollback')).status, 200);
  for (const removed of [true, false]) {
    const removal = await app.request({ method: 'DELETE', path: '/v1/deployments/shop' });
    t.like(removal, { status: 200, body: { removed } });
  }
  t.is((await app.get('/v1/deployments/shop')).status, 404);
  t.is((await app.post('/v1/deployments/shop/restart')).status, 404);
});

test('a dry run with POST /v1/deployments?plan=true lists every service instance that the update would replace or stop', async t => {
  const app = appWithNodes();
  const composeFile = (service: string, command: readonly string[], replicas: number) => ({
    ...shopFile(),
    services: { [service]: { command, deploy: { replicas } } },
  });
  await app.post('/v1/deployments', composeFile('web', ['node', 'old.js'], 3));
  reportAllHealthy(app);
  const plan = async (desired: object) => {
    const { body } = await app.post('/v1/deployments?plan=true', desired);
    const decisions = body['decisions'] as { from: string | null; to: string; why: string }[];
    const ends = body['ends'] as { service: string; node: string }[];
    return { whole: body['whole'], decisions, ends };
  };
  const changed = await plan(composeFile('web', ['node', 'new.js'], 2));
  t.true(changed.whole);
  t.is(changed.decisions.length, 2);
  t.true(changed.decisions.every(({ why }) => why === 'update'));
  t.is(changed.ends.length, 1);
  const other = await plan(composeFile('other', ['node', 'old.js'], 1));
  t.deepEqual(
    other.ends.map(({ service }) => service),
    ['web', 'web', 'web'],
  );
  const stopFirst = { command: ['node', 'new.js'], deploy: { update_config: { order } } };
  const stopped = await plan({ ...shopFile(), services: { web: stopFirst } });
  t.like(stopped.decisions[0], { why: 'update' });
  t.is(typeof stopped.decisions[0]?.from, 'string');
});
const order = 'stop-first';

test('POST /v1/deployments rejects a Docker service with 409 and the reason when no server has a working container engine', async t => {
  const app = new InMemoryGateway();
  const driverNotes = [{ driver: 'docker', note: 'no container engine answers' }];
  const reports = nodes.map(node => ({ ...node, standing: { ...node.standing, driverNotes } }));
  app.log.tick([{ op: 'services.renew', nodes: reports, leader: 'n0', isFirst: false }]);
  const dockerFile = { name: 'box', ServiceType: 'Docker', services: { web: { image: 'nginx' } } };
  const refused = await app.post('/v1/deployments', dockerFile);
  t.like(refused, { status: 409, body: { code: 'cannotRun' } });
  t.regex(String(refused.body['detail']), /no server has the driver docker: no container engine/);
  const { drivers } =
    ((await app.get('/v1/nodes')).body['nodes'] as { drivers: object }[])[0] ?? {};
  t.deepEqual(drivers, { docker: { usable: false, note: 'no container engine answers' } });
});

test('POST /v1/deployments rejects an invalid Compose file with a descriptive error and creates no deployment', async t => {
  const app = appWithNodes();
  for (const [body, problem] of badDocuments) {
    const response = await app.post('/v1/deployments', body, yaml);
    const label = body.slice(0, 300);
    t.true(response.status >= 400 && response.status < 500, `${response.status} ${label}`);
    t.regex(String(response.body['detail']), problem, label);
  }
  const nameless = await app.post('/v1/deployments', { ...shopFile(), name: undefined });
  t.regex(String(nameless.body['detail']), /the name of the deployment is missing/);
  const form = {
    'content-type': 'application/x-www-form-urlencoded',
    'sec-fetch-site': 'same-origin',
  };
  t.is((await app.post('/v1/deployments', 'services: {}', form)).status, 415);
  t.deepEqual((await app.get('/v1/deployments')).body['deployments'], []);
  t.deepEqual(app.errors, []);
});

test('PATCH /v1/placement changes only the service scheduler settings in the body and rejects invalid ones', async t => {
  const app = appWithNodes();
  const { body: before } = await app.get('/v1/placement');
  t.like(before, { fenceMs: 5000, graceMs: 8000, weights: { same: 25 } });
  const weights = { level: 10, recent: 10, same: 0 };
  const changed = await patch(app, '/v1/placement', { graceMs: 16_000, weights: { same: 0 } });
  t.like(changed, { status: 200, body: { fenceMs: 5000, graceMs: 16_000, weights } });
  t.like((await app.get('/v1/placement')).body, { graceMs: 16_000, weights });
  const shortGraceResponse = await patch(app, '/v1/placement', { graceMs: 7000 });
  t.like(shortGraceResponse, { status: 400, body: { code: 'badParameter' } });
  t.is((await patch(app, '/v1/placement', { weights: { luck: 7 } })).status, 422);
});

test('only one deployment can publish a given port, and the API lists the nodes that listen on it', async t => {
  const app = appWithNodes();
  const deploy = (name: string, ...ports: readonly number[]) => {
    const published = { host: '127.0.0.1', service: 'web', target: 80 };
    const publishes = ports.map(port => ({ ...published, port }));
    const unit = { ...createProcessUnit('web'), publishes };
    const source = encodeUtf8('');
    const desired = { op: 'services.deploy', name, source, by: 'me', units: [unit] } as const;
    return app.log.transact({ success: [desired] });
  };
  t.like(deploy('shop', 8080), { type: 'done' });
  t.like(deploy('blog', 8080), { type: 'aborted', reason: 'doublePort 8080' });
  t.like(deploy('blog', 8081, 8081), { type: 'aborted', reason: 'doublePort 8081' });
  t.like(deploy('blog', 80), { type: 'aborted', reason: 'lowPort 80' });
  t.like(deploy('shop', 8080, 8081), { type: 'done' });
  const listening = nodes.map(node => ({
    ...{ ...node, sequence: 2 },
    standing: { ...node.standing, listensOn: node.name === 'n1' ? [8080] : [] },
  }));
  app.log.tick([{ op: 'services.renew', nodes: listening, leader: 'n0', isFirst: false }]);
  const { body } = await app.get('/v1/deployments/shop');
  t.like(body['published'], [
    { host: '127.0.0.1', port: 8080, service: 'web', target: 80, nodes: ['n1'], message: '' },
    {
      port: 8081,
      nodes: [],
      message: 'no node is listening on this port; it may be in use, or reserved by the system',
    },
  ]);
});

test('POST /v1/deployments takes the deployment name from the "name" query parameter, and without it from the Compose file', async t => {
  const app = appWithNodes();
  const text = 'ServiceType: Process\n\nversion: 3\nservices:\n  web:\n    command: node web.js\n';
  const namedByQuery = await app.post('/v1/deployments?name=mine', text, yaml);
  t.like(namedByQuery, { status: 200, body: { name: 'mine', changed: true } });
  t.deepEqual(namedByQuery.body['warnings'], [
    '"version" is ignored: the Compose format is no longer versioned',
  ]);
  const named = `name: own\n${text}`;
  t.like((await app.post('/v1/deployments?name=other', named, yaml)).body, { name: 'other' });
  t.like((await app.post('/v1/deployments', named, yaml)).body, { name: 'own' });
});

test('a change records the author in "by", and rejects an invalid one', async t => {
  const app = appWithNodes();
  const getAuthor = async () => (await app.get('/v1/deployments/shop')).body['by'];
  await app.post(`/v1/deployments?by=${encodeURIComponent('uid/é 1')}`, shopFile());
  t.is(await getAuthor(), 'uid/é 1');
  await patch(app, '/v1/deployments/shop?by=ada', { services: { web: { replicas: 2 } } });
  t.is(await getAuthor(), 'ada');
  for (const by of ['', 'x'.repeat(101)]) {
    const response = await app.post(`/v1/nodes/n1/cordon?by=${by}`);
    t.like(response, { status: 400, body: { code: 'badParameter' } });
  }
});
