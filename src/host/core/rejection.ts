import type { NodeId } from '../../consensus/state/types.ts';
import type { QueryRefusal, QueryRefused } from '../../machines/contract/machine.ts';

/** Why a read is not answered here. It has had no effect. */
export type HostRefusal = {
  readonly reason: 'notLeader' | 'tooStale' | 'overloaded' | 'unreadable' | 'level' | QueryRefusal;
  /** In words, for people. */
  readonly detail: string;
  readonly leader?: NodeId;
  /** The oldest place that is left, of what is `forgotten`. */
  readonly oldest?: number;
};

/** What a machine has refused. */
export const ofMachine = ({ reason, message: detail, oldest }: QueryRefused): HostRefusal => ({
  reason,
  detail,
  ...(oldest === undefined ? {} : { oldest }),
});

export const notLeader = (leader: NodeId | undefined): HostRefusal => ({
  reason: 'notLeader',
  detail: leader === undefined ? 'there is no leader' : `${leader} leads`,
  ...(leader === undefined ? {} : { leader }),
});

/** What the answer must show has not come in time; or too many wait for it. */
export const notApplied = (
  index: number,
  reason: 'overloaded' | 'tooStale' = 'overloaded',
): HostRefusal => ({
  reason,
  detail: `entry ${index} is not applied here yet`,
});

/** Somebody has asked for an entry that this server does not have; perhaps nobody has it. */
export const isBehind = (minIndex: number, appliedIndex: number): HostRefusal => ({
  reason: 'tooStale',
  detail: `the entries up to ${appliedIndex} are applied here, asked for was ${minIndex}`,
});
