import { version } from '../../common/platform/package.ts';
import { idempotencyFigures } from '../../host/core/admission.ts';
import { ReadGate } from '../../host/core/read-barrier.ts';
import { upgradeSentence } from '../../host/core/upgrading.ts';
import { figuresOf, memoryFigures } from '../../machines/runtime/metrics.ts';
import type { DescribeServerReply } from '../../transport/generated/gossipraft/DescribeServerReply.ts';
import type { DescribeServerRequest__Output as DescribeServerRequest } from '../../transport/generated/gossipraft/DescribeServerRequest.ts';
import type { Description } from '../../transport/generated/gossipraft/Description.ts';
import { writeConfig, writeGossipEntry } from '../../transport/wire/gossip.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { Unary } from './handlers.ts';
import { describeQueues } from './queue-activity.ts';

const callersToldMax = 1000;
/** Maximum time that one request waits for this server to become leader. */
const leadingMaxMs = 2000;

/** Handles DescribeServer: returns this server's status and the gossip it has about its peers. */
export const describeServer = (
  context: ServerContext,
): Unary<DescribeServerRequest, DescribeServerReply> => {
  const gate = new ReadGate(context);
  return ({ wantsQueues, isBrief, leadsWithinMs }, reply) => {
    if (isBrief) {
      whenLeading(context, leadsWithinMs, () => reply({ description: inBrief(context) }));
      return;
    }
    const description = describe(context, gate.leaseRemainingMs());
    const queues = wantsQueues ? describeQueues(context) : {};
    reply({ description: { ...description, ...queues } });
  };
};

/** Calls `run` once: when this server is the leader, or when the wait times out. */
function whenLeading(
  { requests, host, timers }: ServerContext,
  withinMs: number,
  run: () => void,
): void {
  if (withinMs === 0 || host.view().role === 'leader') {
    run();
    return;
  }
  const end = (): void => {
    callOff();
    forget();
    run();
  };
  const callOff = timers.after(Math.min(withinMs, leadingMaxMs), end);
  const forget = requests.onElected(end);
}

function inBrief({ host, nodeId }: ServerContext): Description {
  const { role, term, config } = host.view();
  return {
    server: nodeId,
    ...(role === 'leader' ? { leadsTerm: term } : {}),
    ...(config === undefined ? {} : { config: writeConfig(config) }),
  };
}

function describe(context: ServerContext, leaseRemainingMs: number): Description {
  const { host, transport, startedAtWallMs, counters, foreigners } = context;
  const { openChanges, isRecovering, damagedFiles, isDiskFull } = context;
  const { leader, facts } = host.view().describe(host.now());
  const upgradeOutage = upgradeSentence(context);
  return {
    ...inBrief(context),
    ...(leader === undefined ? {} : { leader }),
    ...(upgradeOutage === undefined ? {} : { upgradeOutage }),
    facts: facts.map(writeGossipEntry),
    connectedPeers: [...transport.connectedPeers()],
    startedAtWallMs,
    counters: {
      ...counters,
      messagesDropped: context.troubles.dropped,
      messagesDelayed: context.troubles.delayed,
      readRounds: host.view().readRounds,
      ...idempotencyFigures(context),
    },
    leaseRemainingMs,
    foreigners: [...foreigners.recent()],
    openChanges: [...openChanges],
    isRecovering: isRecovering(),
    damagedFiles: [...damagedFiles()],
    isDiskFull: isDiskFull(),
    version,
    commandLevel: context.applyLoop.state.level,
    figures: [...figuresOf(context.applyLoop.state), ...memoryFigures(context.applyLoop.state)],
    callers: [...context.callers].slice(0, callersToldMax),
    staleJobTokens: context.meter.staleTokens,
  };
}
