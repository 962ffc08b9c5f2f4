import type { Replica } from '../../src/consensus/state/replica.ts';
import type { Effect, Position, Remembered, Term } from '../../src/consensus/state/types.ts';
import type { Demand } from './demand.ts';
import {
  applyAll,
  at,
  beat,
  directoryOf,
  happen,
  hear,
  learn,
  makeLeader,
  news,
  nodeId,
  ofType,
  rememberedIn,
  replica,
  threeServers,
  told,
  withoutUs,
} from './fixtures.ts';

/* Scripted scenarios for rare interleavings while members join and leave. */

/** Removes n0 from the cluster and returns the metadata that it persists. */
function leave(): { remembered: Partial<Remembered>; isGone: boolean } {
  const server = replica({ terms: [1] });
  learn(server, 10, withoutUs);
  for (const id of ['n1', 'n2']) {
    hear(server, 20, news(id, { term: 3, durable: at(3, 4), configId: withoutUs.id }));
  }
  const effects = beat(server, 30);
  const isGone = ofType(effects, 'removed').length > 0;
  return { remembered: rememberedIn(effects), isGone };
}

export const memberSchedules: readonly Demand[] = [
  {
    title: 'a removed server remembers its removal after a restart, without contacting peers',
    holds: () => {
      const { remembered, isGone } = leave();
      const again = replica({ terms: [1], term: 3, config: withoutUs, remembered });
      const events = told(beat(again, 10));
      return isGone && again.role === 'fresh' && events.includes('leftBefore');
    },
  },
  {
    title: 'a removed server rejoins only through a configuration newer than its removal',
    holds: () => {
      const remembered = { isDeparted: true };
      const server = replica({ terms: [1], term: 3, config: withoutUs, remembered });
      learn(server, 10, { ...threeServers, id: { term: 3 as Term, version: 8 } });
      const hasStayedAway = server.config === undefined;
      learn(server, 20, { ...threeServers, id: { term: 4 as Term, version: 1 } });
      return hasStayedAway && server.config !== undefined;
    },
  },
  {
    title: 'the members change only when the leader has committed an entry of its own term',
    holds: () => {
      const server = replica({ terms: [1] });
      makeLeader(server, 1000);
      const { term, log } = server;
      const follow = (nowMs: number, durable: Position): void => {
        hear(server, nowMs, news('n1', { term, durable, configId: server.config?.id as never }));
      };
      const changes = [{ type: 'put', id: nodeId('n3'), address: 'n3:1' }] as const;
      happen(server, 1010, { type: 'changeMembers', id: 7, changes });
      follow(1020, at(1, 1));
      const isEarly = server.config?.members.length !== 3;
      follow(1030, at(term, log.lastIndex));
      follow(1040, at(term, log.lastIndex));
      return !isEarly && server.config?.members.length === 4;
    },
  },
  {
    title: 'a joining server becomes a learner only on a fact with the current configuration ID',
    holds: () => {
      const server = awaiting('n3');
      // A stale fact from a replaced directory that was joining under an older configuration.
      const fresh = { role: 'fresh', configId: threeServers.id } as const;
      hear(server, 1115, news('n3', { ...fresh, directoryId: directoryOf('given-up') }));
      const isEarly = isNamed(server);
      hear(server, 1120, news('n3', { ...fresh, configId: server.config?.id as never }));
      const isOfName = server.config?.members.length === 4;
      return isOfName && !isEarly && isNamed(server);
    },
  },
  {
    title: 'a joining server waits while unapplied entries may raise the feature level',
    holds: () => {
      const server = awaiting('n3');
      const proposals = [{ id: 1, payload: new Uint8Array(1) }];
      happen(server, 1115, { type: 'propose', proposals, wallMs: 5 as never });
      const configId = server.config?.id as never;
      hear(server, 1120, news('n3', { role: 'fresh', configId }));
      const isEarly = isNamed(server);
      applyAll(server, 1130, 2);
      const isTooOld = !isNamed(server);
      hear(server, 1140, news('n3', { role: 'fresh', configId, commandLevel: 2 }));
      return !isEarly && isTooOld && isNamed(server);
    },
  },
];

const isNamed = ({ config }: Replica): boolean => config?.members.at(-1)?.directoryId !== undefined;

/** Returns n0 as a leader with its log applied, after a majority has accepted adding the server. */
function awaiting(newcomer: string): Replica {
  const server = replica();
  makeLeader(server, 1000);
  const follow = (nowMs: number): Effect[] => {
    const { term, log, config } = server;
    const durable = at(term, log.lastIndex);
    return hear(server, nowMs, news('n1', { term, durable, configId: config?.id as never }));
  };
  follow(1010);
  applyAll(server, 1020);
  const put = { type: 'put', id: nodeId(newcomer), address: `${newcomer}:1` } as const;
  happen(server, 1100, { type: 'changeMembers', id: 7, changes: [put] });
  follow(1110);
  return server;
}
