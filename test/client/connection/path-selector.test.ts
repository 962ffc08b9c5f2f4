import { Metadata } from '@grpc/grpc-js';
import test from 'ava';
import { PathSelector } from '../../../src/client/connection/path-selector.ts';

function createSelector() {
  const probes: (() => void)[] = [];
  const describeServer = (...args: unknown[]) =>
    probes.push(() => (args[3] as (error: null, reply: object) => void)(null, { description: {} }));
  const pool = {
    ...{ relays: [], generation: 0, responseCount: 0 },
    connect: (relays: never[]) => ({ relays, client: { describeServer, close: () => undefined } }),
    replaceChannels({ relays }: { relays: never[] }) {
      Object.assign(this, { relays, generation: this.generation + 1 });
    },
  };
  const access = { getCluster: () => ({}), createMetadata: () => new Metadata() };
  const selector = new PathSelector(pool as never, access as never);
  return {
    pool,
    probes,
    selector,
    tryRelay: (id: string) => selector.tryPath([{ id, host: 'localhost', port: 1 }]),
  };
}

test('a slow server that responds directly during a probe keeps its path', async t => {
  const { pool, probes, selector, tryRelay } = createSelector();
  const attempt = tryRelay('n1');
  pool.responseCount += 1;
  probes[0]?.();
  await attempt;
  t.deepEqual(selector.relays, []);
});

test('each path has one probe at a time, and the first to succeed stays', async t => {
  const { probes, selector, tryRelay } = createSelector();
  const attempts = ['n1', 'n1', 'n2'].map(tryRelay);
  t.is(probes.length, 2);
  for (const respond of probes.reverse()) respond();
  await Promise.all(attempts);
  t.like(selector.relays, [{ id: 'n2' }]);
  selector.close();
});
