import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import test from 'ava';
import { decodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { encode } from '../../../src/common/codec/codec.ts';
import { linuxSignals } from '../../../src/common/linux-signals.ts';
import { unitCodec } from '../../../src/machines/services/unit.ts';
import { BadDeployment } from '../../../src/orchestrator/compose/bad-deployment.ts';
import { readDeployment } from '../../../src/orchestrator/compose/read-deployment.ts';
import { unitSpecSchema } from '../../../src/orchestrator/spec/unit-spec.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';
import { badDocuments } from './bad-documents.ts';
import { serviceKeysTable, topKeysTable } from './key-table.ts';

const rules = { takenPorts: new Set([17_051]), allow: undefined };
const read = (text: string) => {
  const { units, ...others } = readDeployment({ from: Buffer.from(text) }, rules);
  return {
    ...others,
    warnings: others.warnings.map(({ message }) => message),
    units: units.map(unit => {
      encode(unitCodec, unit);
      return { ...unit, content: unitSpecSchema.parse(JSON.parse(decodeUtf8(unit.content))) };
    }),
  };
};
const pageName = 'docs/reference/compose.md';

test('each invalid compose file is rejected with a one-line message giving location and cause', t => {
  t.true(badDocuments.length >= 40);
  for (const [text, problem] of badDocuments) {
    const excerpt = text.slice(0, 300);
    const error = t.throws(() => read(text), { instanceOf: BadDeployment }, excerpt);
    t.regex(error?.message ?? '', problem, excerpt);
    t.notRegex(error?.message ?? '', /\n/, excerpt);
  }
});

test('short and long Compose syntax produce the same deployment', t => {
  const shortForm = read(`ServiceType: Docker

services:
  web:
    image: web
    command: node "web server.js" --name='a b'
    environment: [COLOUR=light=blue, COUNT=3]
    ports: ["10.0.0.1:8080:80/tcp", "8100-8101:100-101", 9]
    volumes: ["data:/data:ro", "/srv/x:/x"]
    networks: [front]
    depends_on: [db]
    tmpfs: /tmp
    secrets: [key]
    labels: [a=b]
    mem_limit: 64m
    cpus: 0.5
    restart: no
    stop_signal: USR1
  db: {image: db, restart: no}
volumes: {data: }
networks: {front: }
secrets: {key: {file: /etc/key}}
`);
  const longForm = read(
    JSON.stringify({
      ServiceType: 'Docker',
      services: {
        web: {
          image: 'web',
          command: ['node', 'web server.js', '--name=a b'],
          environment: { COLOUR: 'light=blue', COUNT: 3 },
          ports: [
            { target: 80, published: '8080', host_ip: '10.0.0.1', protocol: 'tcp' },
            { target: 100, published: 8100 },
            { target: 101, published: 8101 },
            { target: 9 },
          ],
          volumes: [
            { type: 'volume', source: 'data', target: '/data', read_only: true },
            { type: 'bind', source: '/srv/x', target: '/x' },
            { type: 'tmpfs', target: '/tmp' },
          ],
          networks: { front: null },
          depends_on: { db: { condition: 'service_started' } },
          secrets: [{ source: 'key', target: 'key' }],
          labels: { a: 'b' },
          deploy: {
            resources: { limits: { memory: 64 * 1024 * 1024, cpus: '0.50' } },
            restart_policy: { condition: 'none' },
          },
          stop_signal: 'SIGUSR1',
          'x-ours': { anything: true },
        },
        db: { image: 'db', deploy: { restart_policy: { condition: 'none' } } },
      },
      volumes: ['data'],
      networks: { front: {} },
      secrets: { key: { file: '/etc/key' } },
    }),
  );
  t.deepEqual(shortForm.units, longForm.units);
  const [unit] = shortForm.units;
  t.like(unit, { name: 'web', services: ['web', 'db'], driver: 'docker', order: 'stopFirst' });
  t.like(unit, { restart: 'never', needs: { cpuMille: 500, memoryMib: 64 } });
  t.deepEqual(
    unit?.publishes.map(({ host, port, target }) => `${host}:${port}:${target}`),
    ['10.0.0.1:8080:80', '127.0.0.1:8100:100', '127.0.0.1:8101:101'],
  );
  t.like(unit?.content, { volumes: ['data'], networks: ['front', 'default'] });
  t.like(unit?.content.services[0], {
    ports: [80, 100, 101, 9],
    after: [{ service: 'db', is: 'started' }],
    files: [{ source: '/etc/key', target: '/run/secrets/key' }],
  });
});

test('readDeployment parses the command, health check and placement constraints of a service with ServiceType Process', t => {
  const { name, units, warnings } = read(`
version: "3.8"
name: shop
ServiceType: Process
services:
  web:
    entrypoint: node
    command: "web.js $$HOME \${PORT:-80}"
    container_name: web
    privileged: false
    working_dir: data
    x-fence: keep
    healthcheck: {test: [CMD, check, now], interval: 1s, timeout: 2s, start_period: 1m30s}
    deploy: {replicas: 3, placement: {constraints: ["node.labels.disk == fast", node.id!=n1]}}
`);
  t.is(name, 'shop');
  t.deepEqual(warnings, [
    '"version" is ignored: the Compose format is no longer versioned',
    '"services.web.container_name" is ignored: it applies only to containers',
  ]);
  t.is(units.length, 1);
  t.like(units[0], { driver: 'process', replicas: 3, mayOverlap: true, restart: 'always' });
  t.deepEqual(units[0]?.constraints, [
    { label: 'disk', value: 'fast', isEqual: true },
    { label: 'node.id', value: 'n1', isEqual: false },
  ]);
  t.like(units[0]?.content.services[0], {
    command: ['node', 'web.js', '$HOME', '80'],
    workingFolder: 'data',
    health: {
      ...{ command: ['check', 'now'], intervalMs: 1000, timeoutMs: 2000 },
      ...{ retries: 3, startMs: 90_000 },
    },
  });
});

test('Compose services linked by depends_on, a volume or a network are grouped to run on one server, unless x-split is set', t => {
  const text = `
ServiceType: Docker
services:
  web: {image: a, depends_on: {job: {condition: service_completed_successfully}}}
  alone: {image: a}
  reader: {image: a, volumes: ["data:/x"]}
  front: {image: a, networks: [inner, default]}
  job: {image: a, restart: "no"}
  writer: {image: a, volumes: ["data:/y"]}
  back: {image: a, networks: {inner: }}
  other: {image: a, networks: [default]}
volumes: {data: }
networks: {inner: }
`;
  const groups = (from: string) => read(from).units.map(({ services }) => services.join(' '));
  t.deepEqual(groups(text), ['web job', 'alone', 'reader writer', 'front back', 'other']);
  const [{ restart, content } = { restart: 'never', content: undefined }] = read(text).units;
  t.is(restart, 'always', 'the long-running service sets the restart policy');
  t.deepEqual(content?.services[0]?.after, [{ service: 'job', is: 'completed' }]);
  const split = read(`x-split: service${text}`);
  t.is(split.units.length, 8);
  t.deepEqual(split.units[0]?.content.services[0]?.after, []);
  t.regex(split.warnings.join(), /"services.web.depends_on" is ignored/);
});

test('by default, updating a service with a writable volume or restart: on-failure stops the old instance before starting the new', t => {
  const getOrder = (service: string): string | undefined =>
    read(`ServiceType: Docker\nservices: {web: {image: a, ${service}}}`).units[0]?.order;
  t.is(getOrder('volumes: ["/srv/x:/x"]'), 'stopFirst');
  t.is(getOrder('restart: on-failure:5'), 'stopFirst');
  t.is(getOrder('volumes: ["/srv/x:/x:ro"]'), 'startFirst');
  t.is(getOrder('restart: "no", deploy: {update_config: {order: start-first}}'), 'startFirst');
});

test('readDeployment keeps all digits of a large integer environment value and removes duplicate placement constraints', t => {
  const constraints = JSON.stringify(Array(30).fill('node.labels.disk == fast'));
  const [unit] = read(`ServiceType: Process
services:
  web:
    command: node
    environment: {ID: 1234567890123456789, COUNT: 3}
    deploy: {placement: {constraints: ${constraints}}}
    depends_on: [store]
  store:
    command: node
    deploy: {placement: {constraints: ${constraints}}}
`).units;
  t.deepEqual(unit?.content.services[0]?.environment, { ID: '1234567890123456789', COUNT: '3' });
  t.is(unit?.constraints.length, 1);
});

test('docs/reference/compose.md contains the current tables of top-level and per-service Compose keys', t => {
  const page = readFileSync(pageName, 'utf8');
  t.true(page.includes(topKeysTable), `${pageName} lacks this:\n${topKeysTable}`);
  t.true(page.includes(serviceKeysTable), `${pageName} lacks this:\n${serviceKeysTable}`);
});

testOnLinux('its signals')('stop_signal accepts the signals of Linux', t => {
  t.deepEqual(linuxSignals, constants.signals as unknown as typeof linuxSignals);
});
