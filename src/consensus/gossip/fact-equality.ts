import { compareConfigIds, compareRounds, isSamePosition } from '../state/position.ts';
import type { Fact } from '../state/types.ts';

/**
 * Whether two facts of one owner have the same content. Ignores `sequence`, `seenAgeMs` and
 * `olderLeaseMs`, which change without any event. Written out by field because it runs before every
 * send.
 */
export const saysTheSame = (one: Fact, two: Fact): boolean =>
  // Compare the most frequently changing fields first.
  compareRounds(one.seen, two.seen) === 0 &&
  one.applied === two.applied &&
  isSamePosition(one.durable, two.durable) &&
  isSamePosition(one.last, two.last) &&
  isSamePosition(one.commit, two.commit) &&
  isSameStanding(one, two) &&
  isSameLog(one, two) &&
  isSameMembership(one, two);

const isSameStanding = (one: Fact, two: Fact): boolean =>
  one.term === two.term &&
  one.role === two.role &&
  one.leader === two.leader &&
  one.vote === two.vote &&
  one.support === two.support &&
  one.seenLeaseMs === two.seenLeaseMs &&
  one.transferee === two.transferee &&
  one.isTransferee === two.isTransferee;

const isSameLog = (one: Fact, two: Fact): boolean =>
  one.source === two.source &&
  one.depth === two.depth &&
  one.pullerCount === two.pullerCount &&
  one.firstIndex === two.firstIndex &&
  one.logGeneration === two.logGeneration &&
  one.commandLevel === two.commandLevel &&
  one.memoryBudgetBytes === two.memoryBudgetBytes &&
  one.isDiskStalled === two.isDiskStalled &&
  one.isRecovering === two.isRecovering;

const isSameMembership = (one: Fact, two: Fact): boolean =>
  one.owner === two.owner &&
  one.directoryId === two.directoryId &&
  one.incarnation === two.incarnation &&
  compareConfigIds(one.configId, two.configId) === 0 &&
  one.sponsor === two.sponsor &&
  one.note === two.note &&
  one.membersHash === two.membersHash &&
  one.timing.heartbeatIntervalMs === two.timing.heartbeatIntervalMs &&
  one.timing.electionTimeoutMs === two.timing.electionTimeoutMs &&
  one.timing.leaseMs === two.timing.leaseMs;
