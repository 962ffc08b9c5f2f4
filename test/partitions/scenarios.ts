import type { Link, Packets } from './network.ts';

/*
 * Network partition scenarios. `L` is the leader when the partition starts, and `A` to `D` are the
 * other servers in name order. `L-A` blocks both directions, `L>A` blocks only packets from L to A,
 * and `L-*` blocks all links of the leader.
 */

export type Scenario = {
  readonly name: string;
  /** The cluster sizes that this scenario applies to. */
  readonly clusterSizes: readonly number[];
  /** The blocked links. Multiple entries alternate every two seconds. */
  readonly blocked: readonly string[];
  /**
   * Links blocked beforehand for less than an election timeout, so that a server's log falls
   * behind.
   */
  readonly before?: string;
  readonly packets?: Packets;
};

const letters = 'LABCD';

/** Parses a pattern such as `L-A A>B` into directed links. `servers[0]` is the leader. */
export function parseLinks(text: string, servers: readonly string[]): Link[] {
  const resolveLetter = (letter: string): readonly string[] =>
    letter === '*' ? servers : servers.filter((_, index) => letters[index] === letter);
  return text.split(' ').flatMap(([from = '', kind, to = '']) =>
    resolveLetter(from)
      .flatMap(source => resolveLetter(to).map(target => [source, target] as const))
      .filter(([source, target]) => source !== target)
      .flatMap(([source, target]): Link[] =>
        kind === '-' ? [`${source} ${target}`, `${target} ${source}`] : [`${source} ${target}`],
      ),
  );
}

/** Returns all links of a five-server cluster except the given ones. */
function allLinksExcept(open: string): string {
  const isOpen = (pair: string): boolean =>
    open.includes(pair) || open.includes([...pair].reverse().join(''));
  return [...letters]
    .flatMap((source, index) => [...letters.slice(index + 1)].map(target => `${source}-${target}`))
    .filter(pair => !isOpen(pair))
    .join(' ');
}

const allSizes = [3, 5];
const packets = 'large';

export const scenarios: readonly Scenario[] = [
  // Control run, which shows the background noise of the machine.
  { name: 'none (control)', clusterSizes: allSizes, blocked: [''] },
  { name: 'leader and a follower', clusterSizes: allSizes, blocked: ['L-A'] },
  { name: 'leader and the other follower', clusterSizes: [3], blocked: ['L-B'] },
  { name: 'two followers', clusterSizes: allSizes, blocked: ['A-B'] },
  { name: 'leader to a follower', clusterSizes: allSizes, blocked: ['L>A'] },
  { name: 'leader to the other follower', clusterSizes: [3], blocked: ['L>B'] },
  { name: 'a follower to the leader', clusterSizes: allSizes, blocked: ['A>L'] },
  { name: 'the other follower to the leader', clusterSizes: [3], blocked: ['B>L'] },
  { name: 'a follower to the other one', clusterSizes: [3], blocked: ['A>B'] },
  { name: 'the other follower to the first', clusterSizes: [3], blocked: ['B>A'] },
  { name: 'leader isolated', clusterSizes: allSizes, blocked: ['L-*'] },
  { name: 'leader isolated: outbound blocked', clusterSizes: allSizes, blocked: ['L>*'] },
  { name: 'leader isolated: inbound blocked', clusterSizes: allSizes, blocked: ['*>L'] },
  {
    name: 'leader and one follower split from the others',
    clusterSizes: [5],
    blocked: ['L-B L-C L-D A-B A-C A-D'],
  },
  {
    name: 'chain, leader in the middle',
    clusterSizes: [5],
    blocked: [allLinksExcept('A-B B-L L-C C-D')],
  },
  {
    name: 'chain, leader at one end',
    clusterSizes: [5],
    blocked: [allLinksExcept('L-A A-B B-C C-D')],
  },
  {
    name: 'star around the leader',
    clusterSizes: [5],
    blocked: [allLinksExcept('L-A L-B L-C L-D')],
  },
  {
    name: 'star around a follower',
    clusterSizes: [5],
    blocked: [allLinksExcept('A-L A-B A-C A-D')],
  },
  {
    name: 'star around a follower with an older log, leader isolated',
    ...{ clusterSizes: [5], before: 'A-*', blocked: [allLinksExcept('A-B A-C A-D')] },
  },
  { name: 'bridge: the leader joins two pairs', clusterSizes: [5], blocked: ['A-C A-D B-C B-D'] },
  { name: 'bridge: a follower joins two pairs', clusterSizes: [5], blocked: ['L-C L-D A-C A-D'] },
  { name: 'flapping: leader and a follower', clusterSizes: allSizes, blocked: ['L-A', ''] },
  { name: 'flapping: all links of the leader', clusterSizes: allSizes, blocked: ['L-*', ''] },
  { name: 'flapping: each pair in turn', clusterSizes: [3], blocked: ['L-A', 'A-B', 'L-B'] },
  {
    name: 'large packets: leader and a follower',
    clusterSizes: allSizes,
    blocked: ['L-A'],
    packets,
  },
  {
    name: 'large packets: all links of the leader',
    clusterSizes: allSizes,
    blocked: ['L-*'],
    packets,
  },
];

/** Returns the positions of the servers that have a path of intact links to a majority in every phase. */
export function listConnected({ blocked }: Scenario, count: number): number[] {
  const servers = [...letters.slice(0, count)];
  const hasMajority = (server: string, phase: string): boolean => {
    const cut = parseLinks(phase, servers);
    const reached = new Set([server]);
    for (const from of reached)
      for (const to of servers)
        if (!cut.includes(`${from} ${to}`) && !cut.includes(`${to} ${from}`)) reached.add(to);
    return reached.size > count / 2;
  };
  return servers.flatMap((server, at) =>
    blocked.every(phase => hasMajority(server, phase)) ? at : [],
  );
}
