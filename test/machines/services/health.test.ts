import test from 'ava';
import {
  listPortConditions,
  listServiceConditions,
} from '../../../src/host/services/service-conditions.ts';
import { ServicesHarness } from '../../fixtures/services-harness.ts';

class Harness extends ServicesHarness {
  nodes = ['n0', 'n1'];

  constructor() {
    super();
    this.pass(1);
  }

  pass(seconds: number): void {
    for (let second = 0; second < seconds; second += 1) {
      this.wallMs += 1000;
      this.renewNodes(this.nodes);
    }
  }

  get problems(): string[] {
    return listServiceConditions(this.services, this.wallMs).map(
      ({ code, severity }) => `${code} ${severity}`,
    );
  }

  crashThreeTimes(): void {
    for (const backoffSeconds of [1, 2, 4]) {
      this.report('ended', 'exit code 1');
      this.pass(backoffSeconds + 1);
    }
  }
}
const patient = { startMaxMs: 600_000 };

test('a slow start and an update are no condition, and a failed replica is one', t => {
  const log = new Harness();
  log.deploy(2, 'shop', patient);
  log.pass(30);
  t.deepEqual(log.problems, []);
  log.report('healthy');
  log.report('ended', 'exit code 1', 'shop', log.instances[0]);
  t.deepEqual(log.problems, ['serviceDegraded warning']);
  log.pass(2);
  log.report('healthy');
  log.restartDeployment();
  log.pass(30);
  t.deepEqual(log.problems, []);
});

test('a crash loop lasts through short healthy periods, and ends after a stable minute', t => {
  const log = new Harness();
  log.deploy(1, 'shop', patient);
  log.crashThreeTimes();
  t.deepEqual(log.problems, ['serviceCrashing error']);
  log.report('healthy');
  log.pass(30);
  t.deepEqual(log.problems, ['serviceCrashing warning']);
  log.pass(31);
  t.deepEqual(log.problems, []);
  // The old failures do not make the start on another server look like a crash loop.
  log.leave(log.instances[0]?.node ?? '');
  t.deepEqual(log.problems, []);
});

test('an instance that no server can run is a condition after ten seconds', t => {
  const log = new Harness();
  log.deploy(1, 'shop', { constraints: [{ label: 'disk', value: 'fast', isEqual: true }] });
  t.deepEqual(log.problems, []);
  log.pass(10);
  t.deepEqual(log.problems, ['serviceUnplaced error']);
});

test('a service that waits for its lost server is a condition', t => {
  const log = new Harness();
  const constraints = [{ label: 'node.id', value: 'n1', isEqual: true }];
  log.deploy(1, 'shop', { constraints, mayOverlap: true });
  log.report('healthy');
  log.nodes = ['n0'];
  log.pass(20);
  t.deepEqual(log.problems, ['serviceDegraded error']);
});

test('the conditions name at most 20 services and count the others', t => {
  const log = new Harness();
  for (let index = 0; index < 25; index += 1) {
    log.deploy(1, `shop${index}`);
    log.report('ended', 'exit code 1', `shop${index}`);
  }
  const conditions = listServiceConditions(log.services, log.wallMs);
  t.is(conditions.length, 21);
  t.is(conditions.at(-1)?.cause, '5 more services are degraded');
});

test('a published port on which no server listens is a condition once its service has settled', t => {
  const log = new Harness();
  const port = { host: '127.0.0.2', port: 8080, service: 'web', target: 80 };
  log.deploy(1, 'shop', { publishes: [port] });
  log.report('healthy');
  const listCauses = () => listPortConditions(log.services, log.wallMs).map(({ cause }) => cause);
  t.deepEqual(listCauses(), []);
  log.pass(10);
  t.regex(listCauses().join(), /^no server listens on port 8080 of the service shop\/web;/);
});

test('the conditions name at most 20 ports without a listener and count the others', t => {
  const log = new Harness();
  const port = { host: '127.0.0.2', service: 'web', target: 80 };
  const publishes = Array.from({ length: 23 }, (_, index) => ({ ...port, port: 8000 + index }));
  log.deploy(1, 'shop', { publishes });
  log.report('healthy');
  log.pass(10);
  const causes = listPortConditions(log.services, log.wallMs).map(({ cause }) => cause);
  t.deepEqual([causes.length, causes.at(-1)], [21, 'no server listens on 3 more published ports']);
});
