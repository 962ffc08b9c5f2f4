import test from 'ava';
import { hasPosition, lastPosition, termAt } from '../../../src/consensus/state/log.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type {
  Effect,
  LogIndex,
  MessageBody,
  Position,
  PullRefused,
} from '../../../src/consensus/state/types.ts';
import {
  at,
  fact,
  makeLeader,
  nodeId,
  ofType,
  persistAll,
  receive,
  receiveFacts,
  replica,
  sentMessages,
  stepAt,
} from '../fixtures.ts';

/** Makes n0 pull from n1, the leader of term 5, and delivers a refusal. */
function refusedBy(server: Replica, reason: PullRefused['reason']): Effect[] {
  const leader = fact('n1', { term: 5, role: 'leader', sequence: 9, durable: at(5, 900) });
  receiveFacts(server, 10, {
    ...leader,
    leader: nodeId('n1'),
    seen: { term: leader.term, round: 3 },
  });
  receive(
    server,
    11,
    { type: 'heartbeatReply', probeMs: 10, staleMs: undefined, upTo: at(0, 0) },
    leader,
  );
  const {
    pulling: { stream: pull },
    log,
  } = server;
  if (pull === undefined) throw new Error('expected n0 to pull from the leader');
  const refusal: PullRefused = {
    type: 'pullRefused',
    pullId: pull.pullId,
    prev: pull.requestedPrev,
    logGeneration: log.generation,
    reason,
    sourceLast: at(5, 900),
    hint: at(5, 900),
  };
  return receive(server, 12, refusal, leader);
}

const isTooOld = (body: MessageBody): boolean =>
  body.type === 'pullRefused' && body.reason === 'tooOld';

const completeFetch = (server: Replica, nowMs: number, position: Position | undefined): Effect[] =>
  stepAt(server, nowMs, { type: 'snapshotFetched', position });

test('a follower fetches a snapshot and stops requesting log entries when the leader has compacted the entries it needs', t => {
  const server = replica({ terms: [1, 1, 1] });
  const effects = refusedBy(server, 'tooOld');
  t.deepEqual(ofType(effects, 'fetchSnapshot'), [{ type: 'fetchSnapshot', source: nodeId('n1') }]);
  t.is(server.pulling.stream, undefined);
  stepAt(server, 50, { type: 'tick' });
  t.is(server.pulling.stream, undefined);
});

test('a follower that installs a snapshot beyond the end of its log discards the log and resumes replication after the snapshot', t => {
  const server = replica({ terms: [1, 1, 1] });
  refusedBy(server, 'tooOld');
  const effects = completeFetch(server, 100, at(4, 800));
  const kinds = effects.map(({ type }) => type).filter(type => /Log|Snapshot/.test(type));
  t.deepEqual(kinds, ['resetLog', 'loadSnapshot']);
  t.deepEqual(lastPosition(server.log), at(4, 800));
  t.deepEqual(server.commit, at(4, 800));
  t.is(server.durableIndex, 800 as LogIndex);
  t.is(server.log.generation, 1);
  t.is(termAt(server.log, 799), undefined, 'entries before the snapshot are gone');
  t.deepEqual(
    server.pulling.stream?.requestedPrev,
    at(4, 800),
    'pulling resumes after the snapshot',
  );
});

test('installing a snapshot keeps the log if the snapshot’s last entry is already durable in it', t => {
  const server = replica({ terms: [1, 1, 1, 1] });
  refusedBy(server, 'tooOld');
  const effects = completeFetch(server, 100, at(1, 2));
  t.is(ofType(effects, 'resetLog').length, 0);
  t.is(ofType(effects, 'loadSnapshot').length, 1);
  t.deepEqual(lastPosition(server.log), at(1, 4));
  t.deepEqual(server.commit, at(1, 2));
});

test('a follower temporarily stops replicating from a server after failing to fetch that server’s snapshot', t => {
  const server = replica({ terms: [1] });
  refusedBy(server, 'tooOld');
  completeFetch(server, 100, undefined);
  t.is(server.pulling.stream, undefined);
  t.true(server.pulling.deniedSources.has(nodeId('n1')));
});

test('a leader answers “tooOld” to a follower that needs compacted entries, on both new and already open replication streams', t => {
  const server = replica();
  makeLeader(server, 1000);
  const proposals = Array.from({ length: 9 }, (_, id) => ({ id, payload: new Uint8Array(900) }));
  stepAt(server, 1010, { type: 'propose', proposals, wallMs: 1 as never });
  persistAll(server, 1020);
  const { term } = server;
  const follower = fact('n1', { term, sequence: 300, durable: at(term, 10) });
  const pull = { type: 'pullEntries', logGeneration: 0, consumedBytes: 0 } as const;
  const smallWindowPull = { ...pull, pullId: 1, prev: at(0, 0), windowBytes: 1 };
  receive(server, 1030, smallWindowPull, fact('n2', { term, sequence: 300 }));
  receiveFacts(server, 1040, follower);
  t.is(server.commit.index, 10 as LogIndex);
  stepAt(server, 1050, { type: 'applied', index: 10 as LogIndex, commandLevel: 1 });
  const effects = stepAt(server, 1060, { type: 'compacted', baseIndex: 8 as LogIndex });
  t.true(sentMessages(effects).some(isTooOld));
  t.is(server.pullers.size, 0);
  t.true(hasPosition(server.log, at(term, 8)), 'the base itself is known');
  t.false(hasPosition(server.log, at(term, 7)));
  const compactedPullEffects = receive(
    server,
    1070,
    { ...smallWindowPull, pullId: 2 },
    fact('n2', { term, sequence: 301 }),
  );
  t.true(sentMessages(compactedPullEffects).some(isTooOld));
  const recentPull = { ...smallWindowPull, pullId: 3, prev: at(term, 8) };
  const servedPullEffects = receive(server, 1080, recentPull, fact('n2', { term, sequence: 302 }));
  t.true(
    sentMessages(servedPullEffects).some(
      body => body.type === 'pullBatch' && body.entries.length > 0,
    ),
  );
});
