import { noPosition } from '../../../src/consensus/state/position.ts';
import type {
  ConfigId,
  Fact,
  Message,
  MonotonicMs,
  WallMs,
} from '../../../src/consensus/state/types.ts';
import { SimulationFailure } from '../../../src/simulation/core/failure.ts';
import {
  assertCommitsHeld,
  bootServer,
  completeDiskWrites,
  createDraft,
  createInitialState,
  dispatch,
  type ExploredServer,
  type ExploredState,
  type StateDraft,
  timings,
} from './explorer-state.ts';

/*
 * A bounded model checker. It runs the real step function on three servers through every
 * interleaving within small bounds, whereas the simulator samples interleavings at random.
 */

export type ExplorerBounds = {
  /** The maximum number of election timeouts. */
  readonly timeouts: number;
  readonly proposals: number;
  readonly crashes: number;
  /** The maximum number of restarts with an empty log. */
  readonly losses: number;
  /** The maximum number of heartbeats. */
  readonly gossips: number;
  /** The maximum number of messages in flight. The oldest is dropped on overflow. */
  readonly inFlightMax: number;
  readonly statesMax: number;
};

export type ExplorerReport = {
  readonly states: number;
  readonly depth: number;
  /** Whether every state within the bounds was visited. */
  readonly isComplete: boolean;
  /** The violation found, if any, and the shortest sequence of actions that causes it. */
  readonly violation: { readonly text: string; readonly path: readonly string[] } | undefined;
};

type Budget = Pick<ExplorerBounds, 'timeouts' | 'proposals' | 'crashes' | 'losses' | 'gossips'>;
type SearchNode = {
  readonly state: ExploredState;
  readonly budget: Budget;
  readonly parent: SearchNode | undefined;
  readonly action: string;
};
type Action = {
  readonly name: string;
  readonly budget: Budget;
  run(draft: StateDraft): Message[];
};

/** Explores breadth-first, so that a counterexample is as short as possible. */
export function explore(
  bounds: ExplorerBounds,
  initialActions: readonly string[] = [],
): ExplorerReport {
  const root = replayActions(initialActions, bounds);
  const seenStateKeys = new Set([stateKey(root.state, root.budget)]);
  let frontier: SearchNode[] = [root];
  let depth = 0;
  while (frontier.length > 0 && seenStateKeys.size < bounds.statesMax) {
    depth += 1;
    const nextFrontier: SearchNode[] = [];
    for (const searchNode of frontier) {
      const violation = expandNode(searchNode, bounds, seenStateKeys, nextFrontier);
      if (violation !== undefined)
        return { states: seenStateKeys.size, depth, isComplete: false, violation };
      if (seenStateKeys.size >= bounds.statesMax) break;
    }
    frontier = nextFrontier;
  }
  const isComplete = seenStateKeys.size < bounds.statesMax;
  return { states: seenStateKeys.size, depth, isComplete, violation: undefined };
}

/**
 * Runs the named actions from the initial state and returns the result. They do not count toward
 * the exploration limits. Throws if an action is not possible in its state.
 */
function replayActions(names: readonly string[], bounds: ExplorerBounds): SearchNode {
  const replayBudget = { timeouts: 9, proposals: 9, crashes: 9, losses: 9, gossips: 9 };
  let searchNode: SearchNode = {
    state: createInitialState(),
    budget: replayBudget,
    parent: undefined,
    action: '',
  };
  for (const name of names) {
    const action = listActions(searchNode.state, replayBudget).find(
      candidate => candidate.name === name,
    );
    if (action === undefined) throw new SimulationFailure(`action "${name}" is not enabled`);
    const outcome = tryAction(searchNode, action, bounds);
    if ('violation' in outcome) throw new SimulationFailure(outcome.violation);
    searchNode = { ...outcome, budget: replayBudget };
  }
  return { ...searchNode, budget: bounds, parent: undefined };
}

/** Adds a state's unvisited successors to `nextFrontier`. Returns the first violation, if any. */
function expandNode(
  searchNode: SearchNode,
  bounds: ExplorerBounds,
  seenStateKeys: Set<string>,
  nextFrontier: SearchNode[],
): ExplorerReport['violation'] {
  for (const action of listActions(searchNode.state, searchNode.budget)) {
    const outcome = tryAction(searchNode, action, bounds);
    if ('violation' in outcome) {
      return { text: outcome.violation, path: [...pathTo(searchNode), action.name] };
    }
    const key = stateKey(outcome.state, outcome.budget);
    if (seenStateKeys.has(key)) continue;
    seenStateKeys.add(key);
    nextFrontier.push(outcome);
  }
  return undefined;
}

function tryAction(
  parent: SearchNode,
  action: Action,
  { inFlightMax }: ExplorerBounds,
): SearchNode | { violation: string } {
  const draft = createDraft(parent.state);
  draft.nowMs += 1;
  try {
    const sentMessages = action.run(draft).filter(message => !isOmitted(message, draft));
    assertCommitsHeld(draft);
    draft.inFlight = [...draft.inFlight, ...sentMessages].slice(-inFlightMax);
    return { state: draft, budget: action.budget, parent, action: action.name };
  } catch (error) {
    const isViolation =
      error instanceof SimulationFailure || (error as Error).name === 'InvariantViolation';
    if (!isViolation) throw error;
    return { violation: (error as Error).message };
  }
}

/**
 * Whether the explorer omits this message from its bounded set of in-flight messages. Heartbeats
 * would crowd out other messages, so they are explored as separate actions. Only a recovering server
 * needs their replies.
 */
const isOmitted = ({ envelope, body: { type } }: Message, { servers }: StateDraft): boolean =>
  type === 'heartbeatReply'
    ? servers[Number(envelope.to.slice(1))]?.isRecovering !== true
    : type === 'heartbeat' || type === 'updatePositionReply';

function pathTo(searchNode: SearchNode): string[] {
  const path: string[] = [];
  for (
    let ancestor: SearchNode | undefined = searchNode;
    ancestor?.parent !== undefined;
    ancestor = ancestor.parent
  ) {
    path.unshift(ancestor.action);
  }
  return path;
}

function listActions(state: ExploredState, budget: Budget): Action[] {
  const actions: Action[] = [];
  for (const [index, message] of state.inFlight.entries())
    actions.push(createDeliverAction(index, message, budget));
  for (const [index, server] of state.servers.entries()) {
    actions.push(...listServerActions(index, server, state, budget));
  }
  return actions;
}

function listServerActions(
  index: number,
  server: ExploredServer,
  { servers }: ExploredState,
  budget: Budget,
): Action[] {
  const { role } = server.replica;
  const peerIndexes = servers
    .map((_, peerIndex) => peerIndex)
    .filter(peerIndex => peerIndex !== index);
  const actions: Action[] = [];
  if (server.log !== server.durable) {
    actions.push({ name: `sync ${index}`, budget, run: draft => completeDiskWrites(draft, index) });
  }
  if (budget.timeouts > 0 && role !== 'leader') {
    actions.push(...peerIndexes.map(peerIndex => createCampaignAction(index, peerIndex, budget)));
  }
  if (budget.proposals > 0 && role === 'leader') actions.push(createProposeAction(index, budget));
  if (budget.crashes > 0) actions.push(createCrashAction(index, budget));
  if (budget.losses > 0) actions.push(createLossAction(index, budget));
  if (budget.gossips > 0)
    actions.push(...peerIndexes.map(peerIndex => createHeartbeatAction(index, peerIndex, budget)));
  return actions;
}

function createDeliverAction(index: number, message: Message, budget: Budget): Action {
  const { from, to } = message.envelope;
  return {
    name: `deliver ${message.body.type} ${from} > ${to}`,
    budget,
    run: draft => {
      draft.inFlight.splice(index, 1);
      return dispatch(draft, Number(to.slice(1)), { type: 'message', message });
    },
  };
}

/** Runs a pre-vote with one peer atomically. The actual vote messages are delivered separately. */
function createCampaignAction(index: number, voter: number, budget: Budget): Action {
  return {
    name: `n${index} times out, n${voter} grants a pre-vote`,
    budget: { ...budget, timeouts: budget.timeouts - 1 },
    run: draft => {
      draft.nowMs += 10 * timings.electionTimeoutMs;
      const requests = dispatch(draft, index, { type: 'tick' }, replica => {
        replica.election.deadline = draft.nowMs as MonotonicMs;
      });
      const request = requests.find(({ envelope }) => envelope.to === `n${voter}`);
      if (request === undefined) return [];
      const replies = dispatch(draft, voter, { type: 'message', message: request });
      return replies.flatMap(message =>
        message.body.type === 'requestVoteReply'
          ? dispatch(draft, index, { type: 'message', message })
          : [],
      );
    },
  };
}

const createProposeAction = (index: number, budget: Budget): Action => ({
  name: `n${index} receives a proposal`,
  budget: { ...budget, proposals: budget.proposals - 1 },
  run: draft => {
    const proposals = [{ id: budget.proposals, payload: new Uint8Array([budget.proposals]) }];
    return dispatch(draft, index, { type: 'propose', proposals, wallMs: 0 as WallMs });
  },
});

const createCrashAction = (index: number, budget: Budget): Action => ({
  name: `n${index} crashes and restarts`,
  budget: { ...budget, crashes: budget.crashes - 1 },
  run: draft => restart(draft, index),
});

const createLossAction = (index: number, budget: Budget): Action => ({
  name: `n${index} loses its log and restarts`,
  budget: { ...budget, losses: budget.losses - 1 },
  run: draft => restart(draft, index, { durable: [], isRecovering: true }),
});

function restart(
  draft: StateDraft,
  index: number,
  damage: Partial<ExploredServer> = {},
): Message[] {
  const server = draft.servers[index];
  if (server === undefined) return [];
  const { incarnation, vote, config, durable, isRecovering } = { ...server, ...damage };
  draft.servers[index] = bootServer(
    server.replica.identity.id,
    { incarnation: incarnation + 1, vote, config, durable, isRecovering },
    draft.nowMs,
  );
  return [];
}

const createHeartbeatAction = (from: number, to: number, budget: Budget): Action => ({
  name: `n${from} sends a heartbeat to n${to}`,
  budget: { ...budget, gossips: budget.gossips - 1 },
  run: draft => {
    const peer = draft.servers[to]?.replica.identity.id;
    if (peer === undefined) return [];
    const sentMessages = dispatch(draft, from, { type: 'connected', peer });
    return sentMessages.flatMap(message =>
      message.body.type === 'heartbeat' && message.envelope.to === peer
        ? dispatch(draft, to, { type: 'message', message })
        : [message],
    );
  },
});

const positionKey = ({ term, index }: { term: number; index: number }): string =>
  `${term}.${index}`;

const factKey = (fact: Fact): string =>
  `${fact.owner} ${fact.incarnation} ${fact.term} ${fact.role} ${fact.vote} ${fact.support} ` +
  `${fact.leader} ${positionKey(fact.durable)} ${positionKey(fact.last)} ` +
  `${positionKey(fact.commit)} ` +
  `${fact.seen.term}.${fact.seen.round} ${fact.source} ${configKey(fact.configId)}`;

const configKey = ({ term, version }: ConfigId): string => `${term}.${version}`;

function serverKey({ replica, log, durable, vote, config }: ExploredServer): string {
  const pullStream = replica.pulling.stream;
  const formatEntries = (entries: readonly { term: number; payload: Uint8Array }[]): string =>
    entries.map(({ term, payload }) => `${term}${payload[0] ?? ''}`).join();
  return [
    `${replica.identity.incarnation} ${configKey(config.id)}`,
    `${vote.term} ${vote.vote} ${replica.role} ${replica.leader} ${replica.election.preVote}`,
    `${replica.recovery.isRecovering} ${positionKey(replica.recovery.target ?? noPosition)}`,
    formatEntries(log),
    formatEntries(durable),
    `${positionKey(replica.commit)} ${positionKey(replica.pendingCommit)} ${replica.durableIndex}`,
    `${pullStream?.source} ${pullStream?.isMatched} ${pullStream === undefined ? '' : positionKey(pullStream.requestedPrev)}`,
    [...replica.pullers.values()].map(puller => `${puller.id} ${positionKey(puller.sent)}`).join(),
    [...replica.election.tally].join(),
    [...replica.facts.values()].map(({ fact }) => factKey(fact)).join(),
  ].join('|');
}

/** Returns a key for deduplicating states. It ignores times and gossip sequence numbers. */
function stateKey({ servers, inFlight }: ExploredState, budget: Budget): string {
  const { timeouts, proposals, crashes, losses, gossips } = budget;
  const messages = inFlight.map(({ envelope, body }) => {
    const prevKey = 'prev' in body ? positionKey(body.prev) : '';
    const facts = envelope.facts.map(({ fact }) => factKey(fact)).join();
    return `${envelope.from} ${envelope.to} ${body.type} ${prevKey} ${facts}`;
  });
  return [
    ...servers.map(serverKey),
    ...messages,
    timeouts,
    proposals,
    crashes,
    losses,
    gossips,
  ].join('#');
}
