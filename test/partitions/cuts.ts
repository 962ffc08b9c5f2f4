import type { Link, Packets } from './laboratory.ts';

/*
 * The cuts, as data. `L` is who leads when the cut begins, `A` to `D` are the others by name.
 * `L-A` loses what these two send each other, `L>A` only what the first sends, `L-*` is all links
 * of the leader.
 */

export type Cut = {
  readonly name: string;
  /** How many servers the clusters have that are cut so. */
  readonly counts: readonly number[];
  /** Links that are lost; several take turns of two seconds. */
  readonly lost: readonly string[];
  /** Lost before, for less than an election timeout: so who is cut off holds an older log. */
  readonly before?: string;
  readonly packets?: Packets;
};

const places = 'LABCD';

/** The links that a text like `L-A A>B` names, where the leader is the first of the servers. */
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

/** Of five servers. */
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
  // What the machine does to both by itself.
  { name: 'nothing', counts: every, lost: [''] },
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
  { name: 'leader isolated: it hears, and is not heard', counts: every, lost: ['L>*'] },
  { name: 'leader isolated: it is heard, and does not hear', counts: every, lost: ['*>L'] },
  {
    name: 'leader with one follower, apart from the others',
    counts: [5],
    lost: ['L-B L-C L-D A-B A-C A-D'],
  },
  { name: 'chain, the leader in its middle', counts: [5], lost: [allBut('A-B B-L L-C C-D')] },
  { name: 'chain, the leader at its end', counts: [5], lost: [allBut('L-A A-B B-C C-D')] },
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
  { name: 'flapping: one pair after the other', counts: [3], lost: ['L-A', 'A-B', 'L-B'] },
  { name: 'large packets: leader and a follower', counts: every, lost: ['L-A'], packets },
  { name: 'large packets: all links of the leader', counts: every, lost: ['L-*'], packets },
];
