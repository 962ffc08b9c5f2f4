import test from 'ava';
import { hostOption } from '../../src/cli/support/options.ts';
import {
  findAddressError,
  formatAddress,
  isLoopback,
  parseAddress,
  parseGatewayUrl,
} from '../../src/common/addresses.ts';
import type { NodeId } from '../../src/common/types.ts';
import { parseConfiguration } from '../../src/config/cluster-configuration.ts';
import { readServerSettings } from '../../src/config/environment.ts';
import { joinXmlConfigurations, readXmlConfiguration } from '../../src/config/xml-configuration.ts';
import { extractHostNames } from '../../src/gateway/http/guards/host-check.ts';
import { publishedPortsSchema } from '../../src/orchestrator/compose/keys/port-keys.ts';
import { createBackend } from '../../src/sdk/jobs/backend/create-backend.ts';
import { toGrpcAddress } from '../../src/transport/grpc/channel-options.ts';
import { readMemberChange, writeMemberChange } from '../../src/transport/wire/members.ts';

const port = 7000;
const hosts = [
  { input: '127.0.0.2', host: '127.0.0.2', url: 'http://127.0.0.2:7000' },
  { input: '::1', host: '::1', url: 'http://[::1]:7000' },
  { input: '[::1]', host: '::1', url: 'http://[::1]:7000' },
  { input: 'raft_1', host: 'raft_1', url: 'http://raft_1:7000' },
  { input: 'raft-1.test', host: 'raft-1.test', url: 'http://raft-1.test:7000' },
  { input: '0.0.0.0', host: '0.0.0.0', url: 'http://127.0.0.1:7000' },
  { input: '::', host: '::', url: 'http://[::1]:7000' },
  { input: '[::]', host: '::', url: 'http://[::1]:7000' },
];

function parseNode(n0: unknown) {
  const parsed = parseConfiguration({ nodes: { n0 } });
  return parsed.type === 'valid' ? parsed.configuration.nodes['n0'] : parsed.field;
}

const parseXml = (id: number, listener: string, peers = '') =>
  readXmlConfiguration(
    'config.xml',
    `<ClusterConfig><MyID>${id}</MyID><ListenerAddress>${listener}</ListenerAddress>
    <Peers>${peers}</Peers><ElectionTimeout>900000000</ElectionTimeout>
    <HeartbeatTimeout>100000000</HeartbeatTimeout><CommitTimeout>100000000</CommitTimeout>
    </ClusterConfig>`,
  );

for (const { input, host, url } of hosts) {
  test(`the host ${input} is accepted in the configuration file, --host, NET_IFACE and Compose port mappings`, t => {
    t.deepEqual(parseNode({ host: input, port }), { host, port });
    t.is(hostOption().parseArg?.<string>(input, ''), host);
    t.is(readServerSettings('missing/config.json', { NET_IFACE: input }).ownHost, host);
    t.like(publishedPortsSchema.parse([`${input}:8080:80`]), [{ host_ip: host }]);
    t.is(toGrpcAddress({ host: input, port }), formatAddress({ host, port }));
  });

  test(`the host ${input} is accepted as host:port and as a URL in configuration files, SDK addresses and membership changes`, t => {
    for (const address of [`${input}:${port}`, `http://${input}:${port}/`]) {
      t.deepEqual(parseNode(address), { host, port });
      t.like(parseXml(1, address).own, { host, port });
      t.like(createBackend('new Queue', address, {}).address, { urls: [url] });
      // Releases up to 0.3 cannot parse brackets in the stored form.
      const stored = `${host}:${port}`;
      t.is(writeMemberChange({ type: 'put', id: 'n0' as NodeId, address }).putAddress, stored);
      t.like(readMemberChange({ id: 'n0', change: 'putAddress', putAddress: address }), {
        address: stored,
      });
    }
  });
}

test('parseAddress and parseGatewayUrl default to localhost when the address has only a port', t => {
  t.deepEqual(parseAddress(':7000'), { host: 'localhost', port });
  t.is(parseGatewayUrl(':7000'), 'http://localhost:7000');
});

test('server addresses and gateway URLs with an invalid port, host or scheme are rejected', t => {
  const ports = ['a', '::1', '[::1]', 'a:0', 'a:65536', 'a:1e3', 'a:0x50', 'a:1:2'];
  for (const text of [...ports, '', '[a]:1', '[::1:1', 'a b:1', 'ftp://a:1', 'http://u@a:1']) {
    t.truthy(findAddressError(text), text);
    t.is(parseGatewayUrl(text), undefined, text);
    t.is(parseNode(text), 'nodes.n0', text);
  }
  t.is(parseNode({ host: 'localhost:7000', port }), 'nodes.n0.host');
});

test('parseGatewayUrl keeps the scheme and path prefix and removes the trailing slash', t => {
  t.is(parseGatewayUrl('https://raft.test/api/'), 'https://raft.test/api');
});

test('the duplicate address check and isLoopback treat 0:0::1 and ::1 as the same IPv6 address', t => {
  t.is(parseConfiguration({ nodes: { a: '[::1]:1', b: '[0:0::1]:1' } }).type, 'invalid');
  t.true(isLoopback('0:0::1'));
  t.false(isLoopback('::'));
});

test('the allowedHosts setting accepts host:port addresses and URLs', t => {
  t.deepEqual(extractHostNames(['a.test:80', 'https://b.test', '[::1]', '*']), [
    'a.test',
    'b.test',
  ]);
});

test('importing XML configuration files replaces a wildcard listen address with the address that peers connect to', t => {
  const peers = [1, 2].map(id => `<Peer><ID>${id}</ID><Address>h${id}:7000</Address></Peer>`);
  const files = [parseXml(1, '0.0.0.0:7000', peers.join('')), parseXml(2, '[::]:7000', peers[0])];
  t.deepEqual(joinXmlConfigurations(files).nodes, {
    n1: { host: 'h1', port },
    n2: { host: 'h2', port },
  });
});
