import test from 'ava';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { joinXmlConfigurations, readXmlConfiguration } from '../../src/config/xml-configuration.ts';

type Fields = Readonly<Record<string, string | undefined>>;

const peer = (id: number, address = `localhost:${8080 + id}`): string =>
  `<ID>${id}</ID><Address>${address}</Address>`;
const peersXml = (...peers: readonly string[]): string =>
  `<Peers>${peers.map(content => `<Peer>${content}</Peer>`).join('')}</Peers>`;

/** Builds the XML file of server 1 with overrides. An undefined value omits the element. */
function buildXml({ Peers = peersXml(peer(2), peer(3)), ...changes }: Fields = {}): string {
  const elements: Fields = {
    MyID: '1',
    ElectionTimeout: '1000000000',
    HeartbeatTimeout: '200000000',
    CommitTimeout: '50000000',
    ListenerAddress: 'localhost:8081',
    ...changes,
  };
  const texts = Object.entries(elements).map(([name, text]) =>
    text === undefined ? '' : `<${name}>${text}</${name}>`,
  );
  return `<?xml version="1.0"?>\n<ClusterConfig>${texts.join('')}${Peers}</ClusterConfig>`;
}

const readXml = (text: string, file = 'config1.xml') => readXmlConfiguration(file, text);
const mergeXmlFiles = (...texts: readonly string[]) =>
  joinXmlConfigurations(texts.map((text, index) => readXml(text, `config${index + 1}.xml`)));

test("importing a single server's XML configuration file yields the addresses of all servers and the timing settings", t => {
  t.deepEqual(mergeXmlFiles(buildXml()), {
    nodes: {
      n1: { host: 'localhost', port: 8081 },
      n2: { host: 'localhost', port: 8082 },
      n3: { host: 'localhost', port: 8083 },
    },
    timing: { heartbeatMs: 50, electionMs: 1000, leaseMs: 1000 },
  });
});

test('the XML importer accepts Peer elements inside Peers, repeated Peers elements or an empty peer list', t => {
  const each = `<Peers>${peer(2)}</Peers><Peers>${peer(3)}</Peers>`;
  t.deepEqual(mergeXmlFiles(buildXml({ Peers: each })), mergeXmlFiles(buildXml()));
  t.deepEqual(Object.keys(mergeXmlFiles(buildXml({ Peers: peersXml(peer(2)) })).nodes), [
    'n1',
    'n2',
  ]);
  t.deepEqual(Object.keys(mergeXmlFiles(buildXml({ Peers: '<Peers/>' })).nodes), ['n1']);
  // A server may list itself as a peer.
  t.deepEqual(
    mergeXmlFiles(buildXml({ Peers: peersXml(peer(1), peer(2), peer(3)) })),
    mergeXmlFiles(buildXml()),
  );
});

test('the XML files of all servers merge into one configuration', t => {
  const secondServer = { MyID: '2', ListenerAddress: ':8082', Peers: peersXml(peer(1), peer(3)) };
  const third = { MyID: '3', ListenerAddress: ':8083', Peers: peersXml(peer(1), peer(2)) };
  t.deepEqual(
    mergeXmlFiles(buildXml(), buildXml(secondServer), buildXml(third)),
    mergeXmlFiles(buildXml()),
  );
});

const invalidCases: readonly (readonly [text: string, message: RegExp])[] = [
  ['<ClusterConfig><MyID>1</ClusterConfig>', /config1\.xml is not XML \(line 1, column 23/],
  ['<Other/>', /ClusterConfig is missing/],
  [buildXml({ MyID: undefined }), /element MyID: it is missing/],
  [buildXml({ MyID: '1</MyID><MyID>2' }), /element MyID: it appears more than once/],
  [buildXml({ MyID: '../x' }), /element MyID: "\.\.\/x", expected a name/],
  [buildXml({ ListenerAddress: 'localhost' }), /element ListenerAddress: expected an address/],
  [buildXml({ ElectionTimeout: '1s' }), /element ElectionTimeout: "1s", expected nanoseconds/],
  [buildXml({ CommitTimeout: '0' }), /element CommitTimeout: "0", expected nanoseconds/],
  [buildXml({ HeartbeatTimeout: '1000000000' }), /HeartbeatTimeout: 1000 ms, expected less/],
  [
    buildXml({ Peers: peersXml(peer(2), peer(2, 'x:1')) }),
    /element Peers: the ID n2 appears more than once/,
  ],
  [buildXml({ Peers: '<Peers><Peer>2</Peer></Peers>' }), /element Peer: expected an ID and/],
  [buildXml({ Peers: peersXml('<ID>2</ID>') }), /element Address: it is missing/],
];

test('errors in an XML configuration name the file and the element', t => {
  for (const [text, message] of invalidCases)
    t.throws(() => readXml(text), { instanceOf: StartupError, message });
});

test('the XML importer rejects a set of files with a duplicate server ID, a missing server, or differing timeouts or addresses', t => {
  const secondServer = (changes: Fields = {}): string =>
    buildXml({ MyID: '2', ListenerAddress: ':8082', Peers: peersXml(peer(1)), ...changes });
  const conflicts: readonly (readonly [first: Fields, second: Fields, message: RegExp])[] = [
    [
      {},
      { MyID: '1', Peers: '<Peers/>' },
      /config2\.xml: the element MyID: config1\.xml has the same ID/,
    ],
    [{}, {}, /config1\.xml: the element Peers lists n3, but no file has that MyID/],
    [{}, { ElectionTimeout: '2000000000' }, /config2\.xml: the element ElectionTimeout: 2000 ms/],
    [
      { Peers: peersXml(peer(2, 'elsewhere:1')) },
      {},
      /config1\.xml: the element Peers: n2 is at elsewhere:1 here but at localhost:8082/,
    ],
  ];
  for (const [first, other, message] of conflicts) {
    t.throws(() => mergeXmlFiles(buildXml(first), secondServer(other)), {
      instanceOf: StartupError,
      message,
    });
  }
});

test('an XML peer may use the PeerID and PeerAddress elements, inside or outside the Peers element', t => {
  const secondServer = '<PeerID>2</PeerID><PeerAddress>localhost:8082</PeerAddress>';
  for (const Peers of [
    peersXml(secondServer, peer(3)),
    `<Peer>${secondServer}</Peer><Peer>${peer(3)}</Peer>`,
  ]) {
    t.deepEqual(mergeXmlFiles(buildXml({ Peers })), mergeXmlFiles(buildXml()));
  }
  t.throws(() => readXml(buildXml({ Peers: peersXml(secondServer + peer(3)) })), {
    message: /not both/,
  });
});

test('the XML importer rejects a misspelled Peers or Peer element instead of silently omitting those servers', t => {
  for (const Peers of [
    `<peers><Peer>${peer(2)}</Peer></peers>`,
    `<Peers><Peer>${peer(2)}</Peer><peer>${peer(3)}</peer></Peers>`,
    '<Peers>localhost:8082</Peers>',
  ]) {
    t.throws(() => readXml(buildXml({ Peers })), {
      instanceOf: StartupError,
      message: /expected Peer/,
    });
  }
  t.regex(
    readXml(buildXml({ Colour: 'blue' })).warnings.join(),
    /unknown element Colour is ignored/,
  );
});
