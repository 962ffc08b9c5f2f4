import test from 'ava';
import { relayProtocolVersion } from '../../src/orchestrator/discovery/relay-protocol.ts';
import { buildRoutes } from '../../src/orchestrator/discovery/routes.ts';

test('agents send routes in the form that the running relays of release 0.4.0 read', t => {
  const instance = { id: 'a', epoch: 1, node: 'n1', state: 'healthy', services: ['db'] } as const;
  const routes = buildRoutes('db', { instances: [instance], movingTo: undefined }, () => [
    { id: 'c1', instance: 'a', epoch: 1, service: 'db', ports: { tcp: [80], udp: [] } },
  ]);
  t.is(relayProtocolVersion, 1, 'a new version replaces the relays, and may change the form');
  t.like(routes, [
    {
      place: { host: '0.0.0.0', port: 80 },
      protocol: 'tcp',
      targets: [{ address: 'c1:80', node: 'n1' }],
    },
  ]);
});
