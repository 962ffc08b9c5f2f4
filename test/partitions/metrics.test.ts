import test from 'ava';
import { findLeaderChanges, findWriteGaps, recoveredSince } from './metrics.ts';
import type { StatusSample } from './observation.ts';
import { parseLinks } from './scenarios.ts';

const times = { partitionedAtMs: 1000, healedAtMs: 5000 };

/** Builds a status sample of two servers. n0 leads even terms and n1 leads odd terms. */
const sample = (
  atMs: number,
  terms: readonly [number, number],
  appliedIndex = 7,
): StatusSample => ({
  atMs,
  statuses: terms.map((term, index) => ({
    ...{ id: `n${index}`, term, leader: `n${term % 2}`, isLeader: term % 2 === index },
    appliedIndex,
  })),
});

test('parseLinks expands a pattern such as "L-A B>L" (L is the leader) into directed pairs of server IDs', t => {
  const servers = ['n2', 'n0', 'n1'];
  t.deepEqual(parseLinks('L-A B>L', servers), ['n2 n0', 'n0 n2', 'n1 n2']);
  t.deepEqual(parseLinks('*>L', servers), ['n0 n2', 'n1 n2']);
  t.deepEqual(parseLinks('', servers), []);
});

test('findWriteGaps returns the periods without a successful write, including those at the start and end of the partition', t => {
  t.deepEqual(findWriteGaps([900, 1500, 1600, 4100, 5100], times), [
    { atMs: 0, lengthMs: 500 },
    { atMs: 600, lengthMs: 2500 },
    { atMs: 3100, lengthMs: 900 },
  ]);
  t.deepEqual(findWriteGaps([], times), [{ atMs: 0, lengthMs: 4000 }]);
});

test('findLeaderChanges returns the leaders elected and the increase in term since the network partition began', t => {
  const samples = [
    sample(500, [2, 2]),
    sample(1100, [2, 2]),
    sample(2000, [2, 5]),
    sample(3000, [6, 5]),
  ];
  const newLeaders = [
    { atMs: 1000, id: 'n1', term: 5 },
    { atMs: 2000, id: 'n0', term: 6 },
  ];
  t.deepEqual(findLeaderChanges(samples, times), { newLeaders, terms: 4 });
});

test('recoveredSince returns the time from which all servers follow one leader and have caught up, or undefined if they do not', t => {
  const before = [sample(4000, [2, 3], 9)];
  t.is(recoveredSince([...before, sample(5100, [3, 3], 9)], 2, 5000), 5000);
  const unstable = [sample(5100, [3, 3], 9), sample(5200, [4, 3], 9), sample(5300, [4, 4], 8)];
  t.is(recoveredSince([...before, ...unstable], 2, 5000), undefined);
  t.is(recoveredSince([...before, ...unstable, sample(5400, [4, 4], 9)], 2, 5000), 5400);
  t.is(recoveredSince([...before, sample(5100, [3, 3], 9)], 3, 5000), undefined);
});
