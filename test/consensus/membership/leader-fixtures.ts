import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Effect, Fact, Member, MemberChange } from '../../../src/consensus/state/types.ts';
import {
  at,
  directoryIdFor,
  fact,
  getResponses,
  nodeId,
  receiveFacts,
  stepAt,
} from '../fixtures.ts';

/* Helpers that drive the leader n0 through membership changes. */

let sequence = 1000;

/**
 * Makes server `id` acknowledge n0's heartbeat round, log and configuration. `fields` overrides
 * parts of the state that the server gossips.
 */
export function acknowledge(
  server: Replica,
  nowMs: number,
  id: string,
  fields: Partial<Fact> = {},
): Effect[] {
  const { term, log, leadership, config } = server;
  sequence += 1;
  const seen = { term, round: leadership?.round ?? 0 };
  const durable = at(term, log.lastIndex);
  const configId = config?.id as Fact['configId'];
  const current = { term, sequence, leader: nodeId('n0'), seen, durable, configId };
  return receiveFacts(server, nowMs, fact(id, { ...current, ...fields } as never));
}

export const change = (server: Replica, nowMs: number, ...changes: MemberChange[]): Effect[] =>
  stepAt(server, nowMs, { type: 'changeMembers', id: 7, changes });
export const put = (id: string, address = `${id}:1`): MemberChange => ({
  type: 'put',
  id: nodeId(id),
  address,
});
export const remove = (id: string): MemberChange => ({ type: 'remove', id: nodeId(id) });
export const firstResponse = (effects: readonly Effect[]) => getResponses(effects)[0];
export const memberIds = (server: Replica, predicate: (member: Member) => boolean): string[] =>
  (server.config?.members ?? []).filter(predicate).map(({ id }) => id);
export const voterIds = (server: Replica): string[] => memberIds(server, ({ isVoter }) => isVoter);

export const freshFact = (id: string): Partial<Fact> => ({
  role: 'fresh',
  term: 0 as never,
  durable: at(0, 0),
  directoryId: directoryIdFor(id),
});
