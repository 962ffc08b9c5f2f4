import test from 'ava';
import * as fc from 'fast-check';
import { hasSameContent } from '../../../src/consensus/gossip/fact-equality.ts';
import {
  applyDigest,
  buildDigest,
  mergeFact,
  takeUnsentFacts,
} from '../../../src/consensus/gossip/gossip.ts';
import type { Fact } from '../../../src/consensus/state/types.ts';
import {
  at,
  fact,
  makeGossipEntry,
  monotonicMs,
  nodeId,
  receiveFacts,
  replica,
} from '../fixtures.ts';

const anyFact = fc
  .record({
    owner: fc.constantFrom('n0', 'n1', 'n2'),
    incarnation: fc.integer({ min: 1, max: 3 }),
    sequence: fc.integer({ min: 1, max: 9 }),
  })
  // Incarnation and sequence identify a fact, so derive the content from them.
  .map(({ owner, incarnation, sequence }) =>
    fact(owner, { term: incarnation, durable: at(1, sequence), incarnation, sequence }),
  );

function mergeBatches(...batches: Fact[][]): Record<string, Fact> {
  const server = replica();
  for (const value of batches.flat()) mergeFact(server, makeGossipEntry(value), monotonicMs(0));
  const factsByOwner = [...server.facts.values()].map(
    entry => [entry.fact.owner, entry.fact] as const,
  );
  return Object.fromEntries(factsByOwner.toSorted(([a], [b]) => a.localeCompare(b)));
}

test('merging gossiped server states is commutative, associative and idempotent', async t => {
  await fc.assert(
    fc.property(fc.array(anyFact), fc.array(anyFact), fc.array(anyFact), (a, b, c) => {
      t.deepEqual(mergeBatches(a, b), mergeBatches(b, a));
      t.deepEqual(mergeBatches(a, b, a), mergeBatches(a, b));
      t.deepEqual(mergeBatches([...a, ...b], c), mergeBatches(a, [...b, ...c]));
    }),
    { numRuns: 200 },
  );
});

test('a server gossips a third server’s state to a peer once, and again only if the peer reports holding an older version', t => {
  const server = replica({ remembered: { knownBoots: [] } });
  receiveFacts(server, 1, fact('n2', { sequence: 5 }));
  const peer = server.peers.get('n1' as never);
  if (peer === undefined) throw new Error('expected n1 to be a peer');
  // The heartbeat reply went to n2, so n1 has not been sent the fact yet.
  const owners = () =>
    takeUnsentFacts(server, peer, { type: 'requestVote' }, monotonicMs(2)).map(
      entry => entry.fact.owner,
    );
  t.deepEqual(owners(), ['n0', 'n2']);
  t.deepEqual(owners(), ['n0']);
  applyDigest(server, peer, [{ owner: 'n2' as never, incarnation: 1, sequence: 4 }]);
  t.deepEqual(owners(), ['n0', 'n2']);
  applyDigest(server, peer, buildDigest(server));
  t.deepEqual(owners(), ['n0']);
});

test('a server that relays gossiped state adds the time it held that state to the reported age', t => {
  const server = replica();
  mergeFact(server, makeGossipEntry(fact('n2', { sequence: 5 }), 30), monotonicMs(100));
  const peer = server.peers.get('n1' as never);
  if (peer === undefined) throw new Error('expected n1 to be a peer');
  t.is(
    takeUnsentFacts(server, peer, { type: 'requestVote' }, monotonicMs(140)).find(
      entry => entry.fact.owner === 'n2',
    )?.ageMs,
    70,
  );
});

/** Returns a value that differs from `value`. */
function mutateValue(value: unknown): unknown {
  if (typeof value === 'number') return value + 1;
  if (typeof value === 'boolean') return !value;
  if (typeof value !== 'object' || value === null) return `not ${String(value)}`;
  const [[name, part] = ['', undefined]] = Object.entries(value);
  return { ...value, [name]: mutateValue(part) };
}

test('hasSameContent compares two gossiped server states on every field except the sequence number and time-dependent fields', t => {
  const value = fact('n0', { term: 2, diskRoom: { roomBytes: 1, isReserveLow: false } });
  const ignoredFields = ['sequence', 'seenAgeMs', 'olderLeaseMs', 'wallMs'];
  for (const [field, original] of Object.entries(value)) {
    const changedFact = { ...value, [field]: mutateValue(original) } as Fact;
    t.is(hasSameContent(value, changedFact), ignoredFields.includes(field), field);
  }
});

test('a server does not increment the sequence number of its gossiped state while that state is unchanged', t => {
  const server = replica({ term: 1 });
  const sequences = [10, 20, 30].map(nowMs => {
    receiveFacts(server, nowMs, fact('n1', { term: 1, sequence: nowMs }));
    return server.ownFact.sequence;
  });
  t.deepEqual(sequences, [1, 1, 1]);
});

test('a server that grants the same pre-vote twice increments the sequence number of its gossiped state, so that peers relay it again', t => {
  const server = replica({ term: 1 });
  const requestPreVote = (nowMs: number): Fact | undefined => {
    receiveFacts(server, nowMs, fact('n1', { term: 1, sequence: nowMs, role: 'preCandidate' }));
    return server.facts.get(nodeId('n0'))?.fact;
  };
  const first = requestPreVote(2000);
  const second = requestPreVote(2100);
  t.is(first?.support, nodeId('n1'));
  t.like(second, { support: first?.support, sequence: (first?.sequence ?? 0) + 1 });
});
