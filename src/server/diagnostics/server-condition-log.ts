import { type ConditionReport, toActiveCondition } from '../../common/conditions/condition.ts';
import { logConditions } from '../../common/conditions/condition-log.ts';
import { getGossipTimeoutMs } from '../../consensus/state/topology.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { ServerContext } from '../core/server-context.ts';

/** A leader or member must be missing for this long, so that elections and restarts are not logged. */
const graceMs = 10_000;

/** Starts logging the server's conditions. Returns a function that ends that and calls `stop`. */
export function startConditionLog(
  context: ServerContext,
  eventLog: EventLog,
  stop: () => Promise<void>,
): () => Promise<void> {
  const listOutages = createOutageSource(context);
  const stopLogging = logConditions(
    () => [
      ...context.conditions.list(),
      ...[...listOutages(), ...listOwnFaults(context)].map(report => toActiveCondition(report)),
    ],
    (level, text) => eventLog.log(level, text),
  );
  return () => {
    stopLogging();
    return stop();
  };
}

/*
 * The conditions below are only logged here. Health and `doctor` derive them from the status of all
 * servers, which also works for a server that is down or runs an older release.
 */

function createOutageSource({ host }: ServerContext): () => ConditionReport[] {
  let leaderSeenAtMs = host.now();
  let leadsSinceMs = leaderSeenAtMs;
  return () => {
    const view = host.view();
    const nowMs = host.now();
    if (view.leader !== undefined || view.config === undefined) leaderSeenAtMs = nowMs;
    if (view.role !== 'leader') leadsSinceMs = nowMs;
    if (nowMs - leaderSeenAtMs > graceMs) {
      return [{ code: 'noQuorum', cause: `${view.identity.id} has no leader` }];
    }
    const members = view.config?.members ?? [];
    const silenceMaxMs = graceMs + getGossipTimeoutMs(view.timings, members.length);
    if (nowMs - leadsSinceMs <= silenceMaxMs) return [];
    const recent = view.describe(nowMs).facts.filter(({ ageMs }) => ageMs <= silenceMaxMs);
    const heardFrom = new Set([view.identity.id, ...recent.map(({ fact }) => fact.owner)]);
    return members
      .filter(({ id, directoryId }) => directoryId !== undefined && !heardFrom.has(id))
      .map(({ id }) => ({ code: 'serverUnreachable', cause: `the leader hears nothing of ${id}` }));
  };
}

function listOwnFaults(context: ServerContext): ConditionReport[] {
  const { nodeId, isRecovering, damagedFiles, customMachines, host } = context;
  const isDiskStalled = host
    .view()
    .memberFacts()
    .some(fact => fact.owner === nodeId && fact.isDiskStalled);
  const phrasesByCode = {
    recovering: isRecovering() ? ['lost log entries and does not vote'] : [],
    diskStalled: isDiskStalled ? ['has a stalled disk'] : [],
    corruptFiles: damagedFiles().length > 0 ? ['has corrupt files'] : [],
    machineFailed: customMachines.listProblems(),
  };
  return Object.entries(phrasesByCode).flatMap(([code, phrases]) =>
    phrases.map(phrase => ({
      code: code as keyof typeof phrasesByCode,
      cause: `${nodeId} ${phrase}`,
    })),
  );
}
