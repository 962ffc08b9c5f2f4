import { isDuplicateBoot } from '../state/incarnation.ts';
import { noPosition } from '../state/position.ts';
import { findMember, isMember } from '../state/quorum.ts';
import { type Replica, usesTree } from '../state/replica.ts';
import type { StepContext } from '../state/step-context.ts';
import type { Fact, GossipEntry, NodeId, Term } from '../state/types.ts';

/* Persists the newest known incarnation of each member, to detect rolled-back data directories. */

/**
 * Whether the gossip comes from an outdated run of its server. That is the case if we know of a
 * later boot of the same data directory, or of a different boot with the same boot count.
 */
export function isFromSupersededBoot({ knownBoots }: Replica, fact: Fact): boolean {
  const knownBoot = knownBoots.get(fact.owner);
  if (knownBoot?.directoryId !== fact.directoryId) return false;
  return (
    fact.incarnation < knownBoot.incarnation ||
    isDuplicateBoot(fact.incarnation, knownBoot.incarnation)
  );
}

/** Persists a member's incarnation (boot ID) when it changes, to detect a later data rollback. */
export function recordIncarnation(replica: Replica, step: StepContext, fact: Fact): void {
  const { knownBoots, config } = replica;
  const { owner: id, directoryId, incarnation } = fact;
  const knownBoot = knownBoots.get(id);
  const isAlreadyRecorded =
    knownBoot?.directoryId === directoryId && knownBoot.incarnation === incarnation;
  if (isAlreadyRecorded || !isMember(config, { id, directoryId })) return;
  knownBoots.set(id, { id, directoryId, incarnation });
  if (usesTree(replica)) addGossipedBoots(replica);
  for (const serverId of knownBoots.keys()) {
    if (findMember(config, serverId) === undefined) knownBoots.delete(serverId);
  }
  step.effects.push({ type: 'remember', what: { knownBoots: [...knownBoots.values()] } });
}

/**
 * Adds every member's boot that gossip has shown so far, also from before it joined. A large new
 * cluster would otherwise sync its metadata once for each pair of servers.
 */
function addGossipedBoots(replica: Replica): void {
  for (const { fact } of replica.facts.values()) {
    const { owner: id, directoryId, incarnation } = fact;
    if (id === replica.identity.id || isFromSupersededBoot(replica, fact)) continue;
    if (isMember(replica.config, { id, directoryId }))
      replica.knownBoots.set(id, { id, directoryId, incarnation });
  }
}

/**
 * Builds placeholder gossip about a member from its incarnation (boot ID) on our disk. After we
 * restart, this is all we can send the member to let it detect a rollback of its data.
 */
export function buildIncarnationFact(
  { knownBoots, config, configuredTimings: timings }: Replica,
  id: NodeId,
): GossipEntry[] {
  const knownBoot = knownBoots.get(id);
  if (knownBoot === undefined || !isMember(config, knownBoot)) return [];
  const fact: Fact = {
    owner: id,
    directoryId: knownBoot.directoryId,
    incarnation: knownBoot.incarnation,
    sequence: 0,
    term: 0 as Term,
    role: 'follower',
    leader: undefined,
    vote: undefined,
    support: undefined,
    seen: { term: 0 as Term, round: 0 },
    seenAgeMs: 0,
    seenLeaseMs: 0,
    durable: noPosition,
    last: noPosition,
    commit: noPosition,
    applied: noPosition.index,
    firstIndex: noPosition.index,
    logGeneration: 0,
    commandLevel: 0,
    memoryBudgetBytes: 0,
    configId: { term: 0 as Term, version: 0 },
    source: undefined,
    depth: 0,
    pullerCount: 0,
    isDiskStalled: false,
    isRecovering: false,
    timing: timings,
    olderLeaseMs: 0,
    transferee: undefined,
    isTransferee: false,
    sponsor: undefined,
    note: undefined,
    membersHash: undefined,
  };
  return [{ fact, ageMs: 0 }];
}
