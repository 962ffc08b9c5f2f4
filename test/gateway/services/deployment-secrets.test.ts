import { join } from 'node:path';
import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { formatTransaction } from '../../../src/machines/runtime/encoding/command-text.ts';
import { serviceQueries } from '../../../src/machines/services/queries.ts';
import type { ServicesState } from '../../../src/machines/services/state.ts';
import { readFiles, writeProject } from '../../orchestrator/compose/projects.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

const yaml = { 'content-type': 'application/yaml' };
const secret = 'correct-horse-battery';
const secretPattern = new RegExp(`${secret}|${Buffer.from(secret).toString('base64')}`);

test('POST /v1/deployments accepts a standard Compose file', async t => {
  const app = new InMemoryGateway();
  const response = await app.post(
    '/v1/deployments?name=shop',
    'services: {web: {image: web}}',
    yaml,
  );
  t.like(response, { status: 200, body: { name: 'shop', changed: true } });
});

test("a Compose file sent over HTTP cannot read the gateway's files or environment", async t => {
  const app = new InMemoryGateway();
  const folder = writeProject(t, { 'a.env': `A=${secret}`, 'a.yaml': 'services: {a: {image: a}}' });
  process.env['GATEWAY_SECRET'] = secret;
  const web = (keys: string, top = ''): string => `${top}\nservices: {web: {image: web, ${keys}}}`;
  for (const body of [
    web('user: $GATEWAY_SECRET'),
    web('environment: [GATEWAY_SECRET]'),
    web('environment: {GATEWAY_SECRET: }'),
    web('secrets: [a]', 'secrets: {a: {environment: GATEWAY_SECRET}}'),
    web('secrets: [a]', 'secrets: {a: {file: package.json}}'),
    web('configs: [a]', `configs: {a: {file: .${join(folder, 'a.env')}}}`),
    web(`env_file: ${join(folder, 'a.env')}`),
    web(`env_file: [{path: ${join(folder, 'a.env')}, required: false}]`),
    web(`label_file: ${join(folder, 'a.env')}`),
    web(`extends: {file: ${join(folder, 'a.yaml')}, service: a}`),
    web('', `include: [${join(folder, 'a.yaml')}]`),
    web('volumes: [".:/app:ro"]'),
  ]) {
    const response = await app.post('/v1/deployments?name=shop', body, yaml);
    t.is(response.status, 422, body);
    t.regex(String(response.body['detail']), /a document sent over the network/, body);
  }
  const withDefault = web(`user: "\${GATEWAY_SECRET:-nobody}"`);
  t.is((await app.post('/v1/deployments?name=shop', withDefault, yaml)).status, 200);
  const { deployments } = app.log.state.states['services'] as ServicesState;
  t.regex(deployments.get('shop')?.plan.units[0]?.unit.content ?? '', /"user":"nobody"/);
});

test('secrets and variables appear in no query result and no line of the text log', t => {
  const text =
    'services: {web: {image: web, secrets: [key], env_file: .env}}\nsecrets: {key: {file: key}}';
  const { units } = readFiles(t, { 'compose.yaml': text, key: secret, '.env': `A=${secret}` });
  const app = new InMemoryGateway();
  const deploy = {
    ...({ op: 'services.deploy', name: 'shop', by: 'test', source: encodeUtf8(secret) } as const),
    units: units.map(({ spec: _, ...unit }) => unit),
  };
  t.regex(JSON.stringify(deploy.units), secretPattern);
  app.log.do(deploy);
  // The first plan is kept for a rollback.
  app.log.do({ ...deploy, units: deploy.units.map(unit => ({ ...unit, replicas: 2 })) });
  const state = app.log.state.states['services'] as ServicesState;
  const context = { nowMs: 0, wallMs: 0 } as never;
  for (const result of [
    serviceQueries.get.execute?.(state, { name: 'shop' }, context),
    serviceQueries.list.execute?.(state, { start: undefined, limit: 10 }, context),
    formatTransaction({ compare: [], success: [deploy], failure: [] }),
    formatTransaction({ compare: [], success: [deploy, deploy], failure: [deploy] }),
  ]) {
    t.regex(JSON.stringify(result), /shop/);
    t.notRegex(JSON.stringify(result), secretPattern);
  }
});
