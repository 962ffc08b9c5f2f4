import test from 'ava';
import { parseConfiguration } from '../../src/config/cluster-configuration.ts';
import { findOrdinal, findServer } from '../../src/config/stateful-set-settings.ts';
import { runServer } from '../../src/server/run-server.ts';
import { KubernetesApi } from '../../src/server/stateful-set/kubernetes-api.ts';

const statefulSet = { name: 'raft', address: 'raft-{ordinal}.raft.shop.svc:7051' };

function parse(value: object) {
  const result = parseConfiguration(value);
  if (result.type === 'valid') return result.configuration;
  throw new Error(`${result.field}: ${result.problem}`);
}

test('a StatefulSet gives every possible pod an address, and no other name', t => {
  const configuration = parse({ statefulSet });
  t.deepEqual(findServer(configuration, 'raft-12'), { host: 'raft-12.raft.shop.svc', port: 7051 });
  t.is(findOrdinal(statefulSet, 'raft-0'), 0);
  for (const name of ['raft', 'raft-', 'raft-01', 'raft--1', 'raft-1e1', 'raft-255', 'taft-1'])
    t.is(findServer(configuration, name), undefined, name);
});

test('a flawed statefulSet is refused with the name of its field', t => {
  const cases = [
    [{ statefulSet, nodes: { n0: ':1' } }, /^nodes: .* not both/],
    [{ statefulSet: 'raft' }, /^statefulSet: /],
    [{ statefulSet: { ...statefulSet, name: 'Raft' } }, /^statefulSet\.name: /],
    [{ statefulSet: { name: 'raft', address: 'raft:7051' } }, /^statefulSet\.address: /],
    [{ statefulSet: { name: 'raft', address: 'raft-{ordinal}' } }, /^statefulSet\.address: /],
    [{ statefulSet: { ...statefulSet, replicas: 3 } }, /^statefulSet: .*replicas/],
  ] as const;
  for (const [value, message] of cases) t.throws(() => parse(value), { message });
});

test('a server with a statefulSet runs neither outside a pod nor embedded', async t => {
  const parsed = parse({ statefulSet });
  const settings = { ...statefulSet, serviceAccount: '.' };
  t.throws(() => new KubernetesApi(settings, {}), { message: /run the server in a pod/ });
  const configuration = { ...parsed, path: 'none.json', dataRoot: 'none', warnings: [] };
  await t.throwsAsync(runServer({ nodeId: 'raft-0', configuration, dataRoot: 'none' }), {
    message: /only "gossip-raft server" follows a StatefulSet/,
  });
});
