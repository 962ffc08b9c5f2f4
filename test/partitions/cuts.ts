import type { Link, Packets } from './laboratory.ts';

/*
 * Network partition scenarios. `L` is the leader when the partition starts, and `A` to `D` are the
 * other servers in name order. `L-A` blocks both directions, `L>A` blocks only packets from L to A,
 * and `L-*` blocks all links of the leader.
 */

export type Cut = {
  readonly name: string;
  /** The cluster sizes that this scenario applies to. */
  readonly counts: readonly number[];
  /** The blocked links. Multiple entries alternate every two seconds. */
  readonly lost: readonly string[];
  /**
   * Links blocked beforehand for less than an election timeout, so that a server's log falls
   * behind.
   */
  readonly before?: string;
  readonly packets?: Packets;
};

const places = 'LABCD';

/** Parses a pattern such as `L-A A>B` into directed links. `servers[0]` is the leader. */
export function linksOf(text: string, servers: readonly string[]): Link[] {
  const named = (letter: string): readonly string[] =>
    letter === '*' ? servers : servers.filter((_, place) => places[place] === letter);
  return text.split(' ').flatMap(([from = '', kind, to = '']) =>
    named(from)
      .flatMap(one => named(to).map(other => [one, other] as const))
      .filter(([one, other]) => one !== other)
      .flatMap(([one, other]): Link[] =>
        kind === '-' ? [`${one} ${other}`, `${other} ${one}`] : [`${one} ${other}`],
      ),
  );
}

/** Returns all links of a five-server cluster except the given ones. */
function allBut(left: string): string {
  const isLeft = (pair: string): boolean =>
    left.includes(pair) || left.includes([...pair].reverse().join(''));
  return [...places]
    .flatMap((one, place) => [...places.slice(place + 1)].map(other => `${one}-${other}`))
    .filter(pair => !isLeft(pair))
    .join(' ');
}

const every = [3, 5];
const packets = 'large';

export const cuts: readonly Cut[] = [
  // Control run, which shows the background noise of the machine.
  { name: 'none (control)', counts: every, lost: [''] },
  { name: 'leader and a follower', counts: every, lost: ['L-A'] },
  { name: 'leader and the other follower', counts: [3], lost: ['L-B'] },
  { name: 'two followers', counts: every, lost: ['A-B'] },
  { name: 'leader to a follower', counts: every, lost: ['L>A'] },
  { name: 'leader to the other follower', counts: [3], lost: ['L>B'] },
  { name: 'a follower to the leader', counts: every, lost: ['A>L'] },
  { name: 'the other follower to the leader', counts: [3], lost: ['B>L'] },
  { name: 'a follower to the other one', counts: [3], lost: ['A>B'] },
  { name: 'the other follower to the first', counts: [3], lost: ['B>A'] },
  { name: 'leader isolated', counts: every, lost: ['L-*'] },
  { name: 'leader isolated: outbound blocked', counts: every, lost: ['L>*'] },
  { name: 'leader isolated: inbound blocked', counts: every, lost: ['*>L'] },
  {
    name: 'leader and one follower split from the others',
    counts: [5],
    lost: ['L-B L-C L-D A-B A-C A-D'],
  },
  { name: 'chain, leader in the middle', counts: [5], lost: [allBut('A-B B-L L-C C-D')] },
  { name: 'chain, leader at one end', counts: [5], lost: [allBut('L-A A-B B-C C-D')] },
  { name: 'star around the leader', counts: [5], lost: [allBut('L-A L-B L-C L-D')] },
  { name: 'star around a follower', counts: [5], lost: [allBut('A-L A-B A-C A-D')] },
  {
    name: 'star around a follower with an older log, leader isolated',
    ...{ counts: [5], before: 'A-*', lost: [allBut('A-B A-C A-D')] },
  },
  { name: 'bridge: the leader joins two pairs', counts: [5], lost: ['A-C A-D B-C B-D'] },
  { name: 'bridge: a follower joins two pairs', counts: [5], lost: ['L-C L-D A-C A-D'] },
  { name: 'flapping: leader and a follower', counts: every, lost: ['L-A', ''] },
  { name: 'flapping: all links of the leader', counts: every, lost: ['L-*', ''] },
  { name: 'flapping: each pair in turn', counts: [3], lost: ['L-A', 'A-B', 'L-B'] },
  { name: 'large packets: leader and a follower', counts: every, lost: ['L-A'], packets },
  { name: 'large packets: all links of the leader', counts: every, lost: ['L-*'], packets },
];
