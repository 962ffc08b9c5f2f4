import { compareConfigIds, compareRounds, isSamePosition } from '../state/position.ts';
import type { Fact } from '../state/types.ts';

/**
 * Whether two versions of a server's gossiped state have the same content. Ignores `sequence`,
 * `seenAgeMs`, `olderLeaseMs` and `wallMs`, which change even on an idle server. Compares each
 * field explicitly for speed, because it runs before every send.
 */
export const hasSameContent = (a: Fact, b: Fact): boolean =>
  // Compare the most frequently changing fields first.
  compareRounds(a.seen, b.seen) === 0 &&
  a.applied === b.applied &&
  isSamePosition(a.durable, b.durable) &&
  isSamePosition(a.last, b.last) &&
  isSamePosition(a.commit, b.commit) &&
  a.delayMs === b.delayMs &&
  a.pathMs === b.pathMs &&
  differOnlyInProgress(a, b);

/** The fields of a fact that change with every round or write. */
export type Progress = Pick<
  Fact,
  | 'sequence'
  | 'seen'
  | 'seenAgeMs'
  | 'durable'
  | 'last'
  | 'commit'
  | 'applied'
  | 'olderLeaseMs'
  | 'wallMs'
  | 'delayMs'
  | 'pathMs'
>;

/** Whether all fields outside `Progress` are equal. */
export const differOnlyInProgress = (a: Fact, b: Fact): boolean =>
  isSameElectionState(a, b) && isSameLogState(a, b) && isSameMembership(a, b);

const isSameElectionState = (a: Fact, b: Fact): boolean =>
  a.term === b.term &&
  a.role === b.role &&
  a.leader === b.leader &&
  a.vote === b.vote &&
  a.support === b.support &&
  a.seenLeaseMs === b.seenLeaseMs &&
  a.transferee === b.transferee &&
  a.transferReason === b.transferReason &&
  a.relievedLeader === b.relievedLeader &&
  a.isSlow === b.isSlow &&
  a.isDrained === b.isDrained &&
  a.priority === b.priority &&
  a.isTransferee === b.isTransferee;

const isSameLogState = (a: Fact, b: Fact): boolean =>
  a.source === b.source &&
  a.depth === b.depth &&
  a.zone === b.zone &&
  a.isFullyConnected === b.isFullyConnected &&
  a.pullerCount === b.pullerCount &&
  a.cutoffPuller === b.cutoffPuller &&
  a.firstIndex === b.firstIndex &&
  a.logGeneration === b.logGeneration &&
  a.commandLevel === b.commandLevel &&
  a.memoryBudgetBytes === b.memoryBudgetBytes &&
  a.diskRoom?.roomBytes === b.diskRoom?.roomBytes &&
  a.diskRoom?.isReserveLow === b.diskRoom?.isReserveLow &&
  a.isDiskStalled === b.isDiskStalled &&
  a.neededTimeoutMs === b.neededTimeoutMs &&
  a.isReplaying === b.isReplaying &&
  a.isSavingSnapshot === b.isSavingSnapshot &&
  a.journalMaxBytes === b.journalMaxBytes &&
  a.journalMaxAgeMs === b.journalMaxAgeMs &&
  a.journalStart === b.journalStart &&
  a.divergedAt === b.divergedAt &&
  a.isRecovering === b.isRecovering;

const isSameMembership = (a: Fact, b: Fact): boolean =>
  a.owner === b.owner &&
  a.directoryId === b.directoryId &&
  a.incarnation === b.incarnation &&
  compareConfigIds(a.configId, b.configId) === 0 &&
  a.sponsor === b.sponsor &&
  a.note === b.note &&
  a.machines === b.machines &&
  a.machineNote === b.machineNote &&
  a.hashNote === b.hashNote &&
  a.membersHash === b.membersHash &&
  a.timing.heartbeatIntervalMs === b.timing.heartbeatIntervalMs &&
  a.timing.electionTimeoutMs === b.timing.electionTimeoutMs &&
  a.timing.leaseMs === b.timing.leaseMs;
