import { counterMax } from '../../../src/common/types.ts';
import { counterJumpMax } from '../../../src/consensus/gossip/bounds-check.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type {
  ClusterId,
  Config,
  DirectoryId,
  Effect,
  Envelope,
  Fact,
  Message,
  MessageBody,
} from '../../../src/consensus/state/types.ts';
import {
  at,
  clusterId,
  directoryIdFor,
  fact,
  makeLeader,
  makeMessage,
  nodeId,
  ofType,
  replica,
  stepAt,
  threeServers,
} from '../fixtures.ts';
import type { Scenario } from '../scenario.ts';

/*
 * Scenarios for which messages and configurations a server trusts. Used by the unit tests and the
 * mutation runner.
 */

const heartbeat: MessageBody = { type: 'heartbeat', probeMs: 0 };

function deliver(
  server: Replica,
  fields: Partial<Envelope>,
  senderFact: Fact,
  body: MessageBody = heartbeat,
): Effect[] {
  const { envelope } = makeMessage(body, [senderFact]);
  const message = { envelope: { ...envelope, ...fields }, body };
  return stepAt(server, 100, { type: 'message', message });
}

const makeConfig = (names: readonly string[], directory = directoryIdFor, term = 5): Config => ({
  clusterId,
  id: { term, version: 9 } as Config['id'],
  members: names.map(name => ({
    id: nodeId(name),
    address: `${name}:1`,
    hasMoved: false,
    directoryId: directory(name),
    isVoter: true,
    isLeaving: false,
  })),
});

const otherDirectory = (name: string): DirectoryId => `elsewhere-${name}` as DirectoryId;

/** Returns whether n0 persists a configuration sent by the server that `senderFact` describes. */
function isAdopted(config: Config, senderFact: Fact, fields: Partial<Envelope> = {}): boolean {
  const effects = deliver(replica({ term: 1 }), { config, ...fields }, senderFact);
  return ofType(effects, 'persistConfig').length > 0;
}

const isUntouched = (server: Replica, effects: readonly Effect[]): boolean =>
  effects.every(({ type }) => type === 'tell') &&
  server.term === 1 &&
  server.config?.id.version === 1 &&
  server.facts.size === 0;

const adoption: readonly Scenario[] = [
  {
    title:
      'a message from another cluster is ignored, even if it carries a member’s data directory ID',
    holds: () => {
      const server = replica({ term: 1 });
      const fields = { clusterId: 'another' as ClusterId, term: 7 as never };
      const config = makeConfig(['n0', 'n1', 'n2']);
      return isUntouched(server, deliver(server, { ...fields, config }, fact('n1', { term: 7 })));
    },
  },
  {
    title:
      'a configuration with the same server names but different data directory IDs is rejected',
    holds: () => {
      const senderFact = fact('n1', { directoryId: otherDirectory('n1') });
      return !isAdopted(makeConfig(['n0', 'n1', 'n2'], otherDirectory), senderFact);
    },
  },
  {
    title:
      'a configuration that shares no voter with the current one is rejected, even from a member',
    holds: () => !isAdopted(makeConfig(['n5', 'n6', 'n7']), fact('n1')),
  },
  {
    title:
      'a configuration that shares a voter with the current one is adopted from a current member',
    holds: () => isAdopted(makeConfig(['n1', 'n5', 'n6']), fact('n1')),
  },
  {
    title:
      'a configuration that shares a voter with the current one is adopted from a newly added member',
    holds: () => isAdopted(makeConfig(['n1', 'n5', 'n6']), fact('n5')),
  },
  {
    title:
      'a configuration is rejected if its sender is a member of neither the new nor the current configuration',
    holds: () =>
      !isAdopted(makeConfig(['n1', 'n2', 'n5']), fact('n9')) &&
      !isAdopted(makeConfig(['n1', 'n2', 'n5']), fact('n1', { directoryId: otherDirectory('n1') })),
  },
  {
    title: 'a server adopts a configuration that lists it, even if all voters were replaced',
    holds: () => {
      const { members, ...rest } = makeConfig(['n0', 'n5', 'n6']);
      // Make n0 a learner, so that the two configurations share no voter.
      const updatedMembers = members.map(member => ({ ...member, isVoter: member.id !== 'n0' }));
      return isAdopted({ ...rest, members: updatedMembers }, fact('n5'));
    },
  },
  {
    title:
      'a configuration is rejected if its cluster ID differs from that of the message carrying it',
    holds: () =>
      !isAdopted({ ...makeConfig(['n0', 'n1']), clusterId: 'another' as ClusterId }, fact('n1')),
  },
];

/** Values that would disable a server if it accepted them. */
const outOfBounds: readonly number[] = [
  Number.NaN,
  -1,
  2 ** 53 - 1,
  2 ** 53,
  Number.POSITIVE_INFINITY,
];

/** Yields a copy of `value` for each number in it, with that number replaced. */
export function* withEachNumber(value: unknown, replacement: number): Generator<unknown> {
  if (typeof value === 'number') yield replacement;
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return;
  for (const [key, part] of Object.entries(value)) {
    for (const changed of withEachNumber(part, replacement)) {
      yield Array.isArray(value)
        ? value.map((other, index) => (String(index) === key ? changed : other))
        : { ...value, [key]: changed };
    }
  }
}

const position = at(1, 3);
const entry = { index: 4, term: 1, wallMs: 5, kind: 'command', payload: new Uint8Array(1) };
export const bodies = [
  { type: 'heartbeat', probeMs: 1 },
  { type: 'heartbeatReply', probeMs: 1, staleMs: 1, upTo: position },
  { type: 'requestVote' },
  { type: 'requestVoteReply' },
  {
    type: 'pullEntries',
    pullId: 1,
    prev: position,
    logGeneration: 1,
    consumedBytes: 1,
    windowBytes: 1,
  },
  {
    type: 'pullBatch',
    pullId: 1,
    prev: position,
    entries: [entry],
    sourceLast: position,
    path: [nodeId('n1')],
  },
  {
    type: 'pullRefused',
    pullId: 1,
    prev: position,
    logGeneration: 1,
    reason: 'diverged',
    sourceLast: position,
    hint: position,
  },
  { type: 'updatePosition' },
  { type: 'updatePositionReply' },
] as unknown as readonly MessageBody[];

/** Returns an envelope with all optional parts, so that every numeric field is tested. */
export const fullEnvelope = (): Envelope => ({
  ...makeMessage(heartbeat, [fact('n1', { term: 1 }), fact('n2', { term: 1 })]).envelope,
  config: { ...threeServers, id: { term: 1, version: 2 } as Config['id'] },
  digest: [{ owner: nodeId('n1'), incarnation: 1, sequence: 1 }],
});

/**
 * Replaces each number of a message in turn and returns the cases that still affected the server.
 */
function findAccepted(body: MessageBody, replacement: number): string[] {
  const accepted: string[] = [];
  for (const changed of withEachNumber({ envelope: fullEnvelope(), body }, replacement)) {
    const server = replica({ term: 1 });
    const effects = stepAt(server, 100, { type: 'message', message: changed as Message });
    if (!isUntouched(server, effects)) accepted.push(`${body.type} with ${replacement}`);
  }
  return accepted;
}

const bounds: readonly Scenario[] = [
  ...outOfBounds.map(replacement => ({
    title: `a message is dropped if any of its numbers is ${replacement}`,
    holds: () => bodies.flatMap(body => findAccepted(body, replacement)).length === 0,
  })),
  {
    title: 'a higher term is adopted only if it is at most 2^32 ahead',
    holds: () => {
      const far = replica({ term: 1 });
      deliver(
        far,
        { term: (2 + counterJumpMax) as never },
        fact('n1', { term: 2 + counterJumpMax }),
      );
      const near = replica({ term: 1 });
      deliver(near, { term: counterJumpMax as never }, fact('n1', { term: counterJumpMax }));
      return far.term === 1 && near.term === counterJumpMax;
    },
  },
  {
    title: 'a term above 2^52 is rejected, so terms remain safe integers',
    holds: () => {
      const server = replica({ term: counterMax - 1 });
      deliver(server, { term: (counterMax + 1) as never }, fact('n1', { term: counterMax + 1 }));
      const isHeld = server.term === counterMax - 1;
      makeLeader(server, 5000);
      return isHeld && Number.isSafeInteger(server.term + 1);
    },
  },
  {
    title: 'a heartbeat reply that echoes a future send time is ignored',
    holds: () => {
      const server = replica({ term: 1 });
      const body = { type: 'heartbeatReply', probeMs: 101, staleMs: 0, upTo: at(0, 0) } as const;
      deliver(server, {}, fact('n1', { term: 1 }), body);
      return server.freshness.freshnessBound === undefined;
    },
  },
];

export const validationScenarios: readonly Scenario[] = [...adoption, ...bounds];
