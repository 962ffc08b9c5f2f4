import * as fc from 'fast-check';
import { counterMax, leaseMaxMs } from '../../../src/common/types.ts';
import type { Envelope, Fact, Role } from '../../../src/consensus/state/types.ts';

/* Generators of valid envelopes and their parts. */

export const anyCount = fc.integer({ min: 0, max: counterMax });
export const name = fc.string({ minLength: 1, maxLength: 20 });
export const position = fc.record({ term: anyCount, index: anyCount });
const roles: Role[] = ['fresh', 'follower', 'preCandidate', 'candidate', 'leader'];
const leases = fc.double({ min: 0, max: leaseMaxMs, noNaN: true });
export const anyFact = fc.record({
  owner: name,
  directoryId: name,
  incarnation: anyCount,
  sequence: anyCount,
  term: anyCount,
  role: fc.constantFrom(...roles),
  leader: fc.option(name, { nil: undefined }),
  vote: fc.option(name, { nil: undefined }),
  support: fc.option(name, { nil: undefined }),
  seen: fc.record({ term: anyCount, round: anyCount }),
  seenAgeMs: fc.double({ min: 0, max: 1e9, noNaN: true }),
  durable: position,
  last: position,
  commit: position,
  applied: anyCount,
  firstIndex: anyCount,
  logGeneration: anyCount,
  configId: fc.record({ term: anyCount, version: anyCount }),
  source: fc.option(name, { nil: undefined }),
  depth: fc.nat(100),
  pathMs: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  zone: fc.option(name, { nil: undefined }),
  isFullyConnected: fc.boolean(),
  pullerCount: fc.nat(100),
  memoryBudgetBytes: fc.nat(),
  isDiskStalled: fc.boolean(),
  neededTimeoutMs: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  isReplaying: fc.boolean(),
  isSavingSnapshot: fc.boolean(),
  journalMaxBytes: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  journalStart: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  journalMaxAgeMs: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  delayMs: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  isSlow: fc.boolean(),
  isDrained: fc.boolean(),
  priority: fc.nat(1000),
  transferReason: fc.option(name, { nil: undefined }),
  relievedLeader: fc.option(name, { nil: undefined }),
  isRecovering: fc.boolean(),
  divergedAt: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  olderLeaseMs: fc.double({ min: 0, max: 1e9, noNaN: true }),
  seenLeaseMs: leases,
  timing: fc.record({
    heartbeatIntervalMs: fc.double({ min: 0, max: 1e9, noNaN: true }),
    electionTimeoutMs: fc.double({ min: 0, max: 1e9, noNaN: true }),
    leaseMs: leases,
  }),
  transferee: fc.option(name, { nil: undefined }),
  isTransferee: fc.boolean(),
  sponsor: fc.option(name, { nil: undefined }),
  commandLevel: anyCount,
  note: fc.option(fc.string({ unit: 'binary-ascii', minLength: 1 }), { nil: undefined }),
  machines: fc.option(fc.constant('bank@1 bank@2'), { nil: undefined }),
  machineNote: fc.option(fc.string({ unit: 'binary-ascii', minLength: 1 }), { nil: undefined }),
  hashNote: fc.option(fc.string({ unit: 'binary-ascii', minLength: 1 }), { nil: undefined }),
  diskRoom: fc.option(
    fc
      .tuple(fc.nat(), fc.boolean())
      .map(([roomBytes, isReserveLow]) => ({ roomBytes, isReserveLow })),
    { nil: undefined },
  ),
  wallMs: fc.option(fc.integer({ min: 1, max: counterMax }), { nil: undefined }),
  cutoffPuller: fc.option(name, { nil: undefined }),
  membersHash: fc.option(name, { nil: undefined }),
}) as unknown as fc.Arbitrary<Fact>;
export const anyEnvelope = fc.record({
  clusterId: fc.option(name, { nil: undefined }),
  clusterName: name,
  from: name,
  fromDirectoryId: name,
  to: name,
  term: anyCount,
  facts: fc.array(
    fc.record({ fact: anyFact, ageMs: fc.double({ min: 0, max: 1e9, noNaN: true }) }),
  ),
  digest: fc.option(
    fc.array(fc.record({ owner: name, incarnation: anyCount, sequence: anyCount })),
    {
      nil: undefined,
    },
  ),
  config: fc.option(
    fc.record({
      clusterId: fc.option(name, { nil: undefined }),
      id: fc.record({ term: anyCount, version: anyCount }),
      members: fc.array(
        fc.record(
          {
            staysNonVoter: fc.constant(true),
            id: name,
            address: name,
            hasMoved: fc.boolean(),
            directoryId: fc.option(name, { nil: undefined }),
            isVoter: fc.boolean(),
            isLeaving: fc.boolean(),
          },
          { requiredKeys: ['id', 'address', 'hasMoved', 'directoryId', 'isVoter', 'isLeaving'] },
        ),
      ),
    }),
    { nil: undefined },
  ),
}) as unknown as fc.Arbitrary<Envelope>;
