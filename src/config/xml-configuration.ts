import { isDeepStrictEqual } from 'node:util';
import { XMLParser, XMLValidator } from 'fast-xml-parser';
import {
  type Endpoint,
  findAddressError,
  formatAddress,
  isSameEndpoint,
  isWildcard,
  parseAddress,
} from '../common/addresses.ts';
import { didYouMean, nearestName } from '../common/errors/did-you-mean.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { invalidServerNameMessage, serverNamePattern } from '../common/server-name.ts';
import { nanosecondsPerMs } from '../common/units.ts';
import {
  type ClusterConfiguration,
  parseConfiguration,
  type TimingValues,
} from './cluster-configuration.ts';

/*
 * Reads per-server XML configuration files. Each has a `ClusterConfig` element with the server's
 * ID, its address, its peers, and timeouts in nanoseconds.
 */

type Server = Endpoint & { readonly id: string };

export type XmlConfiguration = {
  readonly file: string;
  readonly own: Server;
  readonly peers: readonly Server[];
  readonly timing: TimingValues;
  /** Whether the file has `<Security><Mode>off</Mode></Security>`. */
  readonly isSecurityOff: boolean;
  /** One warning for each ignored element. */
  readonly warnings: readonly string[];
};

const knownRootElements = [
  'MyID',
  'ListenerAddress',
  'Peers',
  'Peer',
  'ElectionTimeout',
  'HeartbeatTimeout',
  'CommitTimeout',
  'Security',
];

const heartbeatsPerElectionMin = 3;

export const isXml = (text: string): boolean => text.trimStart().startsWith('<');

const parser = new XMLParser({
  ignoreAttributes: true,
  parseTagValue: false,
  processEntities: false,
  // Always produce arrays. By default the parser does so only for repeated elements.
  isArray: name => name !== 'ClusterConfig',
});

/** Child elements by name. Each child is either text or a nested element. */
type Element = { readonly [name: string]: readonly (string | Element)[] };

/** Parses one XML file. Throws a StartupError that names the file and the invalid element. */
export function readXmlConfiguration(file: string, text: string): XmlConfiguration {
  const validity = XMLValidator.validate(text);
  if (validity !== true) {
    const { line, col, msg } = validity.err;
    const reason = msg.replace(/\.$/, '');
    throw new StartupError(
      `${file} is not XML (line ${line}, column ${col}: ${reason}); correct it`,
    );
  }
  const root: unknown = parser.parse(text)['ClusterConfig'];
  if (typeof root !== 'object' || root === null) {
    throw new StartupError(`${file}: the element ClusterConfig is missing; is it the right file?`);
  }
  const reader = new ElementReader(file, root as Element);
  const warnings = reader.checkNames(knownRootElements);
  const ownServer = { id: reader.id('MyID'), ...reader.address('ListenerAddress') };
  const peers = reader.peers().filter(peer => !isSameServer(peer, ownServer));
  for (const [index, { id }] of [ownServer, ...peers].entries()) {
    if ([ownServer, ...peers].findIndex(server => server.id === id) === index) continue;
    throw reader.problem('Peers', `the ID ${id} appears more than once`);
  }
  return {
    file,
    own: ownServer,
    peers,
    timing: reader.timing(),
    isSecurityOff: reader.isSecurityOff(),
    warnings,
  };
}

const isSameServer = (server: Server, otherServer: Server): boolean =>
  server.id === otherServer.id && isReachableAt(otherServer, server);

/**
 * Whether `address` refers to the listener. For a wildcard listener such as 0.0.0.0, only the port
 * has to match.
 */
const isReachableAt = (listener: Endpoint, address: Endpoint): boolean =>
  isWildcard(listener.host) ? listener.port === address.port : isSameEndpoint(listener, address);

/** Reads and validates the children of one XML element. */
class ElementReader {
  readonly #file: string;
  readonly #element: Element;

  constructor(file: string, element: Element) {
    this.#file = file;
    this.#element = element;
  }

  problem(name: string, detail: string): StartupError {
    return new StartupError(`${this.#file}: the element ${name}: ${detail}; correct it`);
  }

  id(name: string): string {
    const text = this.#readText(name);
    const id = /^\d+$/.test(text) ? `n${Number(text)}` : text;
    if (serverNamePattern.test(id)) return id;
    throw this.problem(name, `${JSON.stringify(text)}, ${invalidServerNameMessage}`);
  }

  /** Reads an address. One without a host, such as `:8081`, means localhost. */
  address(name: string): Endpoint {
    const text = this.#readText(name);
    const problem = findAddressError(text);
    if (problem !== undefined) throw this.problem(name, problem);
    return parseAddress(text);
  }

  /** Reads the peers from `<Peers><Peer>…</Peer></Peers>`, or from one `<Peers>` per peer. */
  peers(): readonly Server[] {
    const peerLists = (this.#element['Peers'] ?? []).filter(list => list !== '');
    const elements = [
      ...peerLists.flatMap(list => this.#listPeers(list)),
      ...(this.#element['Peer'] ?? []),
    ];
    return elements.map(peer => {
      if (typeof peer === 'string') throw this.problem('Peer', 'expected an ID and an Address');
      const reader = new ElementReader(this.#file, peer);
      const id = reader.id(reader.#chooseName('ID', 'PeerID'));
      return { id, ...reader.address(reader.#chooseName('Address', 'PeerAddress')) };
    });
  }

  /** Reads `<Security>`. The other modes need settings that only the JSON format has. */
  isSecurityOff(): boolean {
    const elements = this.#element['Security'];
    if (elements === undefined) return false;
    if (isDeepStrictEqual(elements, [{ Mode: ['off'] }])) return true;
    throw this.problem(
      'Security',
      'expected <Mode>off</Mode>, because only the JSON file of "gossip-raft config import" can enable security',
    );
  }

  /**
   * Returns a warning for each unknown child. Throws for one that looks like a peer list: ignoring
   * it would make this server bootstrap a cluster of its own.
   */
  checkNames(knownNames: readonly string[]): string[] {
    const unknownNames = Object.keys(this.#element).filter(name => !knownNames.includes(name));
    const hasPeers = 'Peers' in this.#element || 'Peer' in this.#element;
    return unknownNames.map(name => {
      if (nearestName(name, ['Peers']) !== undefined || (!hasPeers && /^peer/i.test(name))) {
        throw this.problem(name, 'unknown element, expected Peers');
      }
      return `${this.#file}: the unknown element ${name} is ignored${didYouMean(name, knownNames)}`;
    });
  }

  #listPeers(list: string | Element): readonly (string | Element)[] {
    if (typeof list === 'string') throw this.problem('Peers', 'expected Peer elements, not text');
    const { Peer: peers, ...otherChildren } = list;
    if (peers === undefined) return [list];
    const unknownChild = Object.keys(otherChildren).find(name => name !== '#text');
    if (unknownChild !== undefined)
      throw this.problem(unknownChild, 'unknown element in Peers, expected Peer');
    return peers;
  }

  #chooseName(name: string, alias: string): string {
    if (!(alias in this.#element)) return name;
    if (name in this.#element) throw this.problem('Peer', `expected ${name} or ${alias}, not both`);
    return alias;
  }

  /**
   * Converts the XML timeouts. Heartbeats carry the commit index, so the shorter of
   * HeartbeatTimeout and CommitTimeout sets their interval. The format has no lease setting.
   */
  timing(): TimingValues {
    const electionMs = this.#readDurationMs('ElectionTimeout');
    const heartbeatMs = this.#readDurationMs('HeartbeatTimeout');
    if (heartbeatMs >= electionMs) {
      const text = `${heartbeatMs} ms, expected less than the ElectionTimeout of ${electionMs} ms`;
      throw this.problem('HeartbeatTimeout', text);
    }
    const configuredHeartbeatMs = Math.min(heartbeatMs, this.#readDurationMs('CommitTimeout'));
    // Shorten the interval if necessary, so that one lost heartbeat cannot trigger an election.
    const intervalMs = Math.min(
      configuredHeartbeatMs,
      Math.floor(electionMs / heartbeatsPerElectionMin),
    );
    if (intervalMs < 1)
      throw this.problem('ElectionTimeout', `${electionMs} ms, expected at least 3`);
    return { heartbeatMs: intervalMs, electionMs, leaseMs: electionMs };
  }

  #readDurationMs(name: string): number {
    const text = this.#readText(name);
    const ms = /^\d{1,18}$/.test(text) ? Math.round(Number(text) / nanosecondsPerMs) : 0;
    if (ms >= 1) return ms;
    const example = `expected nanoseconds, such as ${500 * nanosecondsPerMs} for half a second`;
    throw this.problem(name, `${JSON.stringify(text.slice(0, 64))}, ${example}`);
  }

  #readText(name: string): string {
    const [value, ...extraValues] = this.#element[name] ?? [];
    if (value === undefined) throw this.problem(name, 'it is missing');
    if (extraValues.length > 0) throw this.problem(name, 'it appears more than once');
    if (typeof value === 'string') return value.trim();
    throw this.problem(name, 'expected text, not child elements');
  }
}

/** Merges per-server XML files into the JSON configuration format. Throws if they conflict. */
export function joinXmlConfigurations(configs: readonly XmlConfiguration[]): {
  readonly nodes: Readonly<Record<string, Endpoint>>;
  readonly timing: TimingValues;
  readonly security?: { readonly mode: 'off' };
} {
  const [firstConfig, ...otherConfigs] = configs;
  if (firstConfig === undefined) throw new StartupError('pass one XML file per server');
  for (const otherConfig of otherConfigs) assertSameTiming(firstConfig, otherConfig);
  assertUniqueIds(configs);
  const nodes = new Map(configs.map(({ own: { id, host, port } }) => [id, { host, port }]));
  for (const config of configs) {
    for (const { id, host, port } of config.peers) {
      const knownAddress = nodes.get(id);
      // A single file describes the entire cluster. With several files, every peer needs one.
      if (knownAddress === undefined && otherConfigs.length > 0) {
        throw new StartupError(
          `${config.file}: the element Peers lists ${id}, but no file has that MyID; ` +
            'pass one XML file per server',
        );
      }
      if (knownAddress !== undefined && !isReachableAt(knownAddress, { host, port })) {
        const listedAddress = formatAddress({ host, port });
        const text = `${id} is at ${listedAddress} here but at ${formatAddress(knownAddress)} in another file`;
        throw conflictError(config, 'Peers', text);
      }
      nodes.set(id, { host, port });
    }
  }
  return {
    nodes: Object.fromEntries(nodes),
    timing: firstConfig.timing,
    ...(configs.every(({ isSecurityOff }) => isSecurityOff) && { security: { mode: 'off' } }),
  };
}

/** Validates merged XML settings and fills in the defaults. Throws a StartupError if invalid. */
export function completeConfiguration(
  mergedSettings: ReturnType<typeof joinXmlConfigurations>,
  files: readonly string[],
): ClusterConfiguration {
  const parseResult = parseConfiguration(mergedSettings);
  if (parseResult.type === 'valid') return parseResult.configuration;
  throw new StartupError(
    `${files.join(', ')}: ${parseResult.field}: ${parseResult.problem}; correct it`,
  );
}

function assertUniqueIds(configs: readonly XmlConfiguration[]): void {
  const configsById = new Map<string, XmlConfiguration>();
  for (const config of configs) {
    const duplicateConfig = configsById.get(config.own.id);
    if (duplicateConfig !== undefined)
      throw conflictError(config, 'MyID', `${duplicateConfig.file} has the same ID`);
    configsById.set(config.own.id, config);
  }
}

const conflictError = ({ file }: XmlConfiguration, element: string, detail: string): StartupError =>
  new StartupError(`${file}: the element ${element}: ${detail}; correct one of them`);

function assertSameTiming(firstConfig: XmlConfiguration, otherConfig: XmlConfiguration): void {
  const elementByField = {
    electionMs: 'ElectionTimeout',
    heartbeatMs: 'HeartbeatTimeout',
  } as const;
  for (const [field, element] of Object.entries(elementByField)) {
    const [firstMs, otherMs] = [firstConfig, otherConfig].map(
      ({ timing }) => timing[field as keyof TimingValues],
    );
    if (firstMs === otherMs) continue;
    throw conflictError(
      otherConfig,
      element,
      `${otherMs} ms here but ${firstMs} ms in ${firstConfig.file}`,
    );
  }
}
