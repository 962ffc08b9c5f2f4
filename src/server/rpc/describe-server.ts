import { version } from '../../common/platform/package.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import type { Steps } from '../../common/steps.ts';
import { getIdempotencyMetrics } from '../../host/core/admission.ts';
import { findLevelHold } from '../../host/core/feature-level.ts';
import { ReadBarrier } from '../../host/core/read-barrier.ts';
import { describeUpgradeOutage } from '../../host/core/upgrading.ts';
import { listMissingEntries } from '../../host/journal/journal-inventory.ts';
import { listBackupFigures } from '../../host/time/backup-age.ts';
import { collectMachineMetrics, collectMemoryMetrics } from '../../machines/runtime/metrics.ts';
import type { DescribeServerReply } from '../../transport/generated/gossipraft/DescribeServerReply.ts';
import type { DescribeServerRequest__Output as DescribeServerRequest } from '../../transport/generated/gossipraft/DescribeServerRequest.ts';
import type { Description } from '../../transport/generated/gossipraft/Description.ts';
import type { Diagnostics } from '../../transport/generated/gossipraft/Diagnostics.ts';
import type { Telemetry } from '../../transport/generated/gossipraft/Telemetry.ts';
import { writeCondition } from '../../transport/wire/conditions.ts';
import { writeConfig, writeGossipEntry } from '../../transport/wire/gossip.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { UnaryHandler } from './handlers.ts';
import { describeQueues } from './jobs/queue-activity.ts';
import { getReadiness } from './reads/readiness.ts';

const reportedCallersMax = 1000;
const reportedRangesMax = 1000;
/** Maximum time that one request waits for this server to become leader. */
const leaderWaitMaxMs = 2000;

/** Handles DescribeServer: returns this server's status and the gossip it has about its peers. */
export const describeServer = (
  context: ServerContext,
): UnaryHandler<DescribeServerRequest, DescribeServerReply> => {
  const readBarrier = new ReadBarrier(context);
  return async (request, reply, _remainingMs, _caller, call) => {
    const { wantsQueues, wantsDiagnostics, isBrief, leadsWithinMs, tracedIndex } = request;
    if (isBrief) {
      whenLeading(context, leadsWithinMs, () => reply({ description: describeBriefly(context) }));
      return;
    }
    const diagnostics =
      wantsDiagnostics || request.wantsSettings ? await probe(context, wantsDiagnostics) : null;
    function* describe(): Steps<void> {
      if (call.cancelled) return;
      const description = describeFully(context, readBarrier.leaseRemainingMs());
      const telemetry = describeTelemetry(context, tracedIndex);
      const queues = wantsQueues ? describeQueues(context) : {};
      // Encoding thousands of queues takes as long again.
      if (wantsQueues) yield;
      reply({ description: { ...description, ...queues, telemetry, diagnostics } });
    }
    await scheduler.run(wantsQueues ? 'queue status' : 'status', describe());
  };
};

/** Returns this server's status, without its lease, queues and diagnostics. */
export const describeNow = (context: ServerContext): Description => ({
  ...describeFully(context, 0),
  telemetry: describeTelemetry(context, 0),
});

const probe = (context: ServerContext, isFull: boolean): Promise<Diagnostics | null> =>
  context.probe(isFull ? undefined : 'settings').catch((error: unknown) => {
    context.onRequestError(error);
    return null;
  });

/** Calls `run` once: when this server is the leader, or when the wait times out. */
function whenLeading(
  { requests, host, timers }: ServerContext,
  timeoutMs: number,
  run: () => void,
): void {
  if (timeoutMs === 0 || host.view().role === 'leader') {
    run();
    return;
  }
  const finishWaiting = (): void => {
    cancelTimer();
    unsubscribe();
    run();
  };
  const cancelTimer = timers.after(Math.min(timeoutMs, leaderWaitMaxMs), finishWaiting);
  const unsubscribe = requests.onElected(finishWaiting);
}

function describeTelemetry({ host, telemetry }: ServerContext, tracedIndex: number): Telemetry {
  const { syncReason = '', links } = host.view().describeLinks(host.now());
  const wireLinks = links.map(({ isProbed, ...link }) => ({ ...link, isUnprobed: !isProbed }));
  return { ...telemetry.describe(tracedIndex), syncReason, links: wireLinks };
}

function describeBriefly(context: ServerContext): Description {
  const { role, term, config, pathToLeader, isStalled } = context.host.view();
  const readiness = getReadiness(context);
  // Clients of a stalled leader should already be waiting at the others when they elect one.
  const leads = role === 'leader' && !isStalled;
  return {
    server: context.nodeId,
    ...(readiness === 'unready' ? { isUnready: true } : {}),
    ...(readiness === 'leaderless' ? { isLeaderless: true } : {}),
    pathToLeader: [...pathToLeader],
    ...(leads ? { leadsTerm: term } : {}),
    ...(config === undefined ? {} : { config: writeConfig(config) }),
  };
}

function describeFully(context: ServerContext, leaseRemainingMs: number): Description {
  const { host, transport, startedAtWallMs, counters, foreignPeers } = context;
  const { openChanges, isRecovering, damagedFiles } = context;
  const { state } = context.applyLoop;
  const disk = context.diskStatus();
  const { leader, facts } = host.view().describe(host.now());
  const upgradeOutage = describeUpgradeOutage(context);
  const download = context.describeDownload();
  return {
    ...describeBriefly(context),
    ...(leader === undefined ? {} : { leader }),
    ...(upgradeOutage === undefined ? {} : { upgradeOutage }),
    ...(download === undefined ? {} : { download }),
    facts: facts.map(writeGossipEntry),
    connectedPeers: [...transport.connectedPeers()],
    startedAtWallMs,
    counters: {
      ...counters,
      messagesDropped: context.faults.dropped,
      messagesDelayed: context.faults.delayed,
      readRounds: host.view().readRounds,
      ...getIdempotencyMetrics(context),
    },
    leaseRemainingMs,
    electionTimeoutMs: host.view().electionTimeoutMs,
    foreigners: [...foreignPeers.recent()],
    openChanges: [...openChanges],
    isRecovering: isRecovering(),
    damagedFiles: [...damagedFiles()],
    missingEntries: {
      ranges: listMissingEntries({ ...context, state }).slice(0, reportedRangesMax),
    },
    isDiskFull: disk.level === 'full',
    diskFreeBytes: disk.freeBytes,
    diskTotalBytes: disk.totalBytes,
    security: context.security.describe(),
    version,
    commandLevel: context.applyLoop.state.level,
    levelHold: findLevelHold(context) ?? null,
    figures: [
      ...collectMachineMetrics(context.applyLoop.state),
      { machine: 'custom', name: 'diverged', value: context.customMachines.divergedCount },
      ...context.verifier.figures,
      ...context.lateness.figures,
      ...listBackupFigures(context),
      ...collectMemoryMetrics(context.applyLoop.state),
    ],
    machineProblems: context.customMachines.listProblems(),
    machineCode: context.describeMachineCode(),
    conditions: context.conditions.list().map(writeCondition),
    callers: [...context.callers].slice(0, reportedCallersMax),
    staleJobTokens: context.meter.staleTokens,
  };
}
