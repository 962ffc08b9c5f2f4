import { formatBytes } from '../../common/format-bytes.ts';
import { findMember } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { Config, Fact, MemberChange, MonotonicMs, NodeId } from '../state/types.ts';
import { findApplicant } from './applicants.ts';

/*
 * Keeps out servers whose memory budget is below the size of the state. Such a server could run out
 * of memory while it loads the snapshot.
 */

/** A server that was not admitted because of its memory budget. */
export type SmallJoiner = { readonly id: NodeId; readonly problem: string };

/** Whether the server may join as far as memory is concerned. A budget of 0 is unknown. */
export const hasEnoughMemory = (
  { leadership, stateBytes }: Replica,
  { owner, memoryBudgetBytes }: Pick<Fact, 'owner' | 'memoryBudgetBytes'>,
): boolean =>
  memoryBudgetBytes === 0 ||
  memoryBudgetBytes >= stateBytes ||
  leadership?.forcedJoiners.has(owner) === true;

/** Returns an error message if the changes add a running server that has too little memory. */
export function checkBudgets(
  replica: Replica,
  config: Config,
  changes: readonly MemberChange[],
  now: MonotonicMs,
): string | undefined {
  for (const change of changes) {
    const { id } = change;
    if (change.type !== 'put' || change.isForced === true) continue;
    const applicant = findApplicant(replica, id, now);
    if (applicant === undefined || findMember(config, id)?.directoryId !== undefined) continue;
    if (hasEnoughMemory(replica, { owner: id, ...applicant })) continue;
    const remedy = `restart it with more memory, or use "gossip-raft member add ${id} --force"`;
    return `${describeShortfall(replica, id, applicant.memoryBudgetBytes)}; ${remedy}`;
  }
  return undefined;
}

/** Remembers the forced servers of an accepted request until they have joined or were removed. */
export function recordForcedJoiners(
  { leadership }: Replica,
  changes: readonly MemberChange[],
): void {
  for (const change of changes) {
    if (change.type === 'put' && change.isForced === true) leadership?.forcedJoiners.add(change.id);
  }
}

/** Ends the exemption of the servers that are no longer awaited. */
export function pruneForcedJoiners({ leadership }: Replica, config: Config): void {
  for (const id of leadership?.forcedJoiners ?? []) {
    const member = findMember(config, id);
    if (member === undefined || member.directoryId !== undefined)
      leadership?.forcedJoiners.delete(id);
  }
}

/** On the leader, lists the added servers that it does not admit. */
export function listSmallJoiners(replica: Replica): SmallJoiner[] {
  if (replica.leadership === undefined) return [];
  return (replica.config?.members ?? []).flatMap(({ id, directoryId }) => {
    const fact = replica.facts.get(id)?.fact;
    if (directoryId !== undefined || fact?.role !== 'fresh' || hasEnoughMemory(replica, fact))
      return [];
    return [{ id, problem: describeShortfall(replica, id, fact.memoryBudgetBytes) }];
  });
}

const describeShortfall = ({ stateBytes }: Replica, id: NodeId, budgetBytes: number): string =>
  `${id} cannot join: its memory budget is ${formatBytes(budgetBytes)}, but the cluster holds ` +
  formatBytes(stateBytes);
