import test from 'ava';
import { checkReachability } from '../../../src/client/cluster/diagnosis/check-reachability.ts';
import type { ServerEvidence } from '../../../src/client/cluster/diagnosis/collect-evidence.ts';
import { getGossipTimeoutMs } from '../../../src/consensus/state/topology.ts';
import type { Term } from '../../../src/consensus/state/types.ts';
import { samplePeers } from '../../../src/server/diagnostics/link-probe.ts';
import { nodeId, timings } from '../../consensus/fixtures.ts';
import { buildView, type ServerOverrides, staleAgeMs } from './health-cases.ts';

const ids = Array.from({ length: 50 }, (_, index) => nodeId(`n${index}`));
const members = ids.map((id, index) => ({ id, isVoter: index < 5 }));
const sample = (self: string) =>
  samplePeers(
    nodeId(self),
    ids.filter(id => id !== self),
    members,
  );

/** Builds the view of 5 voters and 45 non-voters, whose gossip is older than an election timeout. */
function buildLargeView(overrides: Readonly<Record<string, ServerOverrides>> = {}) {
  const nonVoter = { member: { isVoter: false, staysNonVoter: true }, factAgeMs: staleAgeMs };
  const servers = members.map(({ id, isVoter }) => [
    id,
    { ...(isVoter ? {} : nonVoter), ...overrides[id] },
  ]);
  return buildView(Object.fromEntries(servers));
}

test('a non-voter of a large cluster follows the leader if it reports a recent round itself', t => {
  t.is(buildLargeView().health, 'GREEN');
  for (const own of [{ seenAgeMs: staleAgeMs }, { seen: { term: 2 as Term, round: 9 } }]) {
    t.is(buildLargeView({ n9: { own } }).reason, 'n9 is partitioned from the leader n0');
  }
  t.is(buildLargeView({ n1: { factAgeMs: staleAgeMs } }).survives, 1);
});

test('an unreachable non-voter counts as following until the gossip timeout', t => {
  const getReason = (factAgeMs: number): string =>
    buildLargeView({ n9: { isReachable: false, factAgeMs } }).reason;
  const timeoutMs = getGossipTimeoutMs(timings, ids.length);
  t.is(getReason(timeoutMs), 'n9 cannot be reached from here');
  t.is(getReason(timeoutMs + 1), 'n9 cannot be reached');
});

test('the health reason names at most eight servers per problem', t => {
  const stopped = ids.slice(5).map(id => [id, { isReachable: false, factAgeMs: 1e6 }]);
  t.is(
    buildLargeView(Object.fromEntries(stopped)).reason,
    'n5, n6, n7, n8, n9, n10, n11, n12 and 37 more cannot be reached',
  );
});

test('doctor checks at most eight links per server, four into each, and all between five voters', t => {
  const samples = new Map(ids.map(id => [id, sample(id)]));
  for (const { id, isVoter } of members) {
    t.true((samples.get(id)?.size ?? 0) <= (isVoter ? 8 : 4));
    const checkers = ids.filter(checker => samples.get(checker)?.has(id));
    t.true(checkers.length >= 4 && !checkers.includes(id));
    if (isVoter) t.true(ids.slice(0, 5).every(voter => voter === id || checkers.includes(voter)));
  }
});

test('doctor counts only checked links, and claims nothing about an unchecked direction', t => {
  const brokenPeers: Readonly<Record<string, string>> = { n1: 'n2', n20: 'n21' };
  const servers = ids.map(id => {
    const peer = brokenPeers[id];
    const brokenLinks = peer ? [{ peer, address: 'host:1', tcp: 'silent' }] : [];
    return { id, description: {}, diagnostics: { checkedPeers: [...sample(id)], brokenLinks } };
  }) as unknown as ServerEvidence[];
  const { findings, summary } = checkReachability(buildLargeView(), { observer: 'us', servers });
  t.deepEqual(
    findings.map(({ code, cause }) => [code, cause]),
    [
      [
        'linkDownOneWay',
        'n2 reaches n1, but n1 cannot reach n2 at host:1: the connection times out',
      ],
      ['linkDown', 'n20 cannot reach n21 at host:1: the connection times out'],
    ],
  );
  const linkCount = ids.reduce((sum, id) => sum + sample(id).size, 0);
  t.regex(summary, new RegExp(`; ${linkCount - 2} of ${linkCount} checked links between them`));
});

test('doctor promises a relay only if working links connect the two servers', t => {
  const countRelays = (cuts: readonly string[]): number => {
    const servers = ['n0', 'n1', 'n2'].map(id => {
      const peers = cuts.filter(cut => cut.includes(id)).map(cut => cut.replace(id, ''));
      const brokenLinks = peers.map(peer => ({ peer, address: 'host:1' }));
      return { id, description: {}, diagnostics: { brokenLinks } };
    }) as unknown as ServerEvidence[];
    const { findings } = checkReachability(buildView({ n0: {}, n1: {}, n2: {} }), {
      observer: 'us',
      servers,
    });
    t.is(findings.length, cuts.length);
    return findings.filter(({ remedy }) => remedy.includes('relay')).length;
  };
  t.deepEqual([['n0n1'], ['n0n1', 'n0n2'], ['n0n1', 'n0n2', 'n1n2']].map(countRelays), [1, 0, 0]);
});
