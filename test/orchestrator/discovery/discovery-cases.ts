import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { InstanceState } from '../../../src/machines/services/instance.ts';
import type { NetworkMember } from '../../../src/machines/services/networks.ts';
import { RelayLink } from '../../../src/orchestrator/discovery/relay-link.ts';
import { relaySocketName } from '../../../src/orchestrator/discovery/relay-protocol.ts';
import { buildRoutes } from '../../../src/orchestrator/discovery/routes.ts';
import {
  restrictNetworks,
  selectMembers,
} from '../../../src/orchestrator/discovery/shared-networks.ts';
import { getSharedNetworkName } from '../../../src/orchestrator/drivers/container/network-provider.ts';
import { openSocket } from '../../../src/orchestrator/proxy/open-socket.ts';
import type { Case } from '../../fixtures/cases.ts';

const createInstance = (id: string, node: string, state: InstanceState, service = 'db') => ({
  ...{ id, epoch: 2, node, state, services: [service] },
});
const createBackend = (instance: string, tcp: readonly number[], epoch = 2) => ({
  ...{ id: instance, instance, epoch, service: 'db', ports: { tcp, udp: [] } },
});
const createNetwork = (name: string) => ({
  ...{ name, isInternal: false, aliases: [] },
  externalName: name === 'outside' ? 'engine-network' : undefined,
});
const createMember = (service: string, ...networks: readonly string[]): NetworkMember => ({
  ...{ service, networks: networks.map(createNetwork) },
});
const members = [
  createMember('nginx', 'front'),
  createMember('web', 'front', 'back'),
  createMember('db', 'back'),
  createMember('admin', 'outside'),
];

export const discoveryCases: readonly Case[] = [
  {
    title:
      'a relay prefers healthy instances, and uses others for ports that no healthy one serves',
    run: () => {
      const instances = [
        createInstance('new', 'n1', 'running'),
        createInstance('local', 'n0', 'healthy'),
        createInstance('remote', 'n1', 'healthy'),
      ];
      const routes = buildRoutes('db', { instances, movingTo: undefined }, node =>
        node === 'n0'
          ? [{ ...createBackend('local', [80]), ip: '10.0.0.2' }]
          : [createBackend('new', [80, 81]), createBackend('remote', [80])],
      );
      assert.deepEqual(
        routes.map(({ place, targets }) => [place.port, targets]),
        [
          [80, [{ address: '10.0.0.2:80' }, { address: 'remote:80', node: 'n1' }]],
          [81, [{ address: 'new:81', node: 'n1' }]],
        ],
      );
    },
  },
  {
    title: 'a relay ignores the containers of failed instances and of earlier runs',
    run: () => {
      const instances = [createInstance('a', 'n1', 'healthy'), createInstance('b', 'n1', 'failed')];
      const backends = [createBackend('a', [80], 1), createBackend('b', [80])];
      assert.deepEqual(
        buildRoutes('db', { instances, movingTo: undefined }, () => backends),
        [],
      );
    },
  },
  {
    title:
      'a server has relays for the peers of its services, and for its services on external networks',
    run: () => {
      const listRelays = (service: string): string[] => {
        const instances = [
          createInstance('a', 'n0', 'healthy', service),
          createInstance('b', 'n1', 'healthy', 'web'),
        ];
        const { reachable } = selectMembers(
          { deployment: 'shop', movingTo: undefined, members, instances },
          'n0',
        );
        return reachable.map(member => member.service);
      };
      assert.deepEqual(['nginx', 'web', 'db', 'admin'].map(listRelays), [
        ['web'],
        ['nginx', 'db'],
        ['web'],
        ['admin'],
      ]);
    },
  },
  {
    title: 'an instance on the target of a volume move gets no traffic until it is healthy',
    run: () => {
      const countRoutes = (state: InstanceState): number => {
        const topology = { instances: [createInstance('a', 'n1', state)], movingTo: 'n1' };
        return buildRoutes('db', topology, () => [createBackend('a', [80])]).length;
      };
      assert.deepEqual([countRoutes('running'), countRoutes('healthy')], [0, 1]);
    },
  },
  {
    title: 'a relay joins an external network only if the server allows it',
    run: () => {
      const countNetworks = (allowed: readonly string[]) =>
        restrictNetworks(
          { deployment: 'shop', movingTo: undefined, members, instances: [] },
          allowed,
        ).members.map(({ networks }) => networks.length);
      assert.deepEqual(countNetworks(['outside']), [1, 2, 1, 0]);
      assert.deepEqual(countNetworks(['engine-network']), [1, 2, 1, 1]);
    },
  },
  {
    title: 'two deployments never share a network, even if their names join to the same text',
    run: () => {
      const owner = { cluster: 'test', node: 'n0', folder: '/data' };
      assert.notEqual(
        getSharedNetworkName(owner, 'a.b', createNetwork('c')),
        getSharedNetworkName(owner, 'a', createNetwork('b.c')),
      );
    },
  },
  {
    title: "an agent opens tunnels only to the targets in the relay's own table",
    run: async () => {
      const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
      const dialed: string[] = [];
      const link = await RelayLink.listen(folder, async (node, address) => {
        dialed.push(`${node} ${address}`);
        throw new Error('unreachable');
      });
      const targets = [{ address: 'own:80', node: 'n1' }];
      link.setRoutes([{ place: { host: '0.0.0.0', port: 80 }, protocol: 'tcp', targets }]);
      for (const [address, protocol] of [
        ['other:80', 'tcp'],
        ['own:80', 'udp'],
        ['own:80', 'tcp'],
      ]) {
        const socket = await openSocket({ path: join(folder, relaySocketName) });
        socket.end(`${JSON.stringify({ type: 'tunnel', address, protocol })}\n`);
        await once(socket.resume(), 'close');
      }
      link.close();
      rmSync(folder, { recursive: true });
      assert.deepEqual(dialed, ['n1 own:80']);
    },
  },
];
