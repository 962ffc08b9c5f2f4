import test from 'ava';
import { linksOf } from './cuts.ts';
import { gapsOf, reignsOf, wholeSince } from './figures.ts';
import type { Look } from './observation.ts';

const times = { cutAtMs: 1000, mendedAtMs: 5000 };

/** Builds a status sample of two servers. n0 leads even terms and n1 leads odd terms. */
const look = (atMs: number, terms: readonly [number, number], appliedIndex = 7): Look => ({
  atMs,
  words: terms.map((term, place) => ({
    ...{ id: `n${place}`, term, leader: `n${term % 2}`, isLeader: term % 2 === place },
    appliedIndex,
  })),
});

test('link patterns are resolved relative to the leader', t => {
  const servers = ['n2', 'n0', 'n1'];
  t.deepEqual(linksOf('L-A B>L', servers), ['n2 n0', 'n0 n2', 'n1 n2']);
  t.deepEqual(linksOf('*>L', servers), ['n0 n2', 'n1 n2']);
  t.deepEqual(linksOf('', servers), []);
});

test('write gaps include those at the start and end of the partition', t => {
  t.deepEqual(gapsOf([900, 1500, 1600, 4100, 5100], times), [
    { atMs: 0, lengthMs: 500 },
    { atMs: 600, lengthMs: 2500 },
    { atMs: 3100, lengthMs: 900 },
  ]);
  t.deepEqual(gapsOf([], times), [{ atMs: 0, lengthMs: 4000 }]);
});

test('new leaders and terms are counted from the start of the partition', t => {
  const looks = [look(500, [2, 2]), look(1100, [2, 2]), look(2000, [2, 5]), look(3000, [6, 5])];
  const newLeaders = [
    { atMs: 1000, id: 'n1', term: 5 },
    { atMs: 2000, id: 'n0', term: 6 },
  ];
  t.deepEqual(reignsOf(looks, times), { newLeaders, terms: 4 });
});

test('a cluster has recovered once all servers follow a stable leader and have caught up', t => {
  const before = [look(4000, [2, 3], 9)];
  t.is(wholeSince([...before, look(5100, [3, 3], 9)], 2, 5000), 5000);
  const restless = [look(5100, [3, 3], 9), look(5200, [4, 3], 9), look(5300, [4, 4], 8)];
  t.is(wholeSince([...before, ...restless], 2, 5000), undefined);
  t.is(wholeSince([...before, ...restless, look(5400, [4, 4], 9)], 2, 5000), 5400);
  t.is(wholeSince([...before, look(5100, [3, 3], 9)], 3, 5000), undefined);
});
