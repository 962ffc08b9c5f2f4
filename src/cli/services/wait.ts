import { text } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { describeInstanceState } from '../../common/service-states.ts';
import { msPerSecond } from '../../common/units.ts';
import type { Api } from '../support/api.ts';
import { formatRow, printNotice } from '../support/print.ts';
import { fetchLogs } from './fetch-logs.ts';
import { fetchDeployment } from './requests.ts';
import {
  type Culprit,
  countReady,
  isReady,
  Rollout,
  type RolloutState,
  stableMs,
} from './rollout.ts';
import { describeKept } from './update-lines.ts';
import { defaultWaitSeconds } from './wait-options.ts';

export type WaitOptions = { readonly wait?: boolean; readonly waitTimeout?: number };
type Target = {
  readonly name: string;
  /** The only service to wait for. */
  readonly service?: string | undefined;
  readonly isRollback?: boolean;
};

const pollIntervalMs = 250;
const logLinesMax = 10;
/** Errors that an election or a restart causes. The rollout continues meanwhile. */
const transientCodes: readonly ClusterError['code'][] = [
  ...(['noLeader', 'serverUnreachable', 'overloaded', 'outcomeUnknown', 'tooStale'] as const),
];

/**
 * Waits for the outcome of a change if the options ask for it, or by default on a terminal. Prints
 * the progress to stderr, and throws a StartupError with the cause of a failure.
 */
export async function waitIfRequested(
  api: Api,
  target: Target,
  { wait: isRequested, waitTimeout }: WaitOptions,
): Promise<void> {
  if (!(isRequested ?? (waitTimeout !== undefined || process.stdout.isTTY))) return;
  const { name, isRollback = false } = target;
  const seconds = waitTimeout ?? defaultWaitSeconds;
  const deadlineMs = performance.now() + seconds * msPerSecond;
  const rollout = new Rollout({ isRollback });
  const progress = new Progress();
  printNotice(`waiting for ${name}; Ctrl+C stops only the waiting`);
  for (;;) {
    const state = await readState(api, target);
    const outcome = typeof state === 'string' ? undefined : rollout.judge(state, performance.now());
    const isVerifying = outcome?.type === 'verifying';
    progress.show(state, isVerifying);
    if (outcome?.type === 'failed') throw await toFailureError(api, name, outcome, state);
    if (outcome?.type === 'succeeded') return reportSuccess(name, outcome.tolerated);
    const isOverdue = performance.now() >= deadlineMs + (isVerifying ? stableMs : 0);
    if (isOverdue) throw await toTimeoutError(api, name, seconds, state);
    await wait(pollIntervalMs);
  }
}

/** Returns the state of the deployment, or why it cannot be read at the moment. */
async function readState(api: Api, { name, service }: Target): Promise<RolloutState | string> {
  try {
    const body = await fetchDeployment(api, name);
    if (body === undefined) throw new StartupError(`the deployment "${name}" has been removed`);
    const services = body.services.filter(entry => (service ?? entry.name) === entry.name);
    return { services, update: body.update ?? null };
  } catch (error) {
    if (error instanceof ClusterError && transientCodes.includes(error.code)) return error.message;
    throw error;
  }
}

/** Prints the lines that have changed since the last state. */
class Progress {
  #lines = new Set<string>();

  show(state: RolloutState | string, isVerifying: boolean): void {
    const lines = typeof state === 'string' ? [`${state}; retrying`] : formatState(state);
    if (isVerifying) lines.push(`checking that it stays healthy for ${stableMs / msPerSecond} s`);
    for (const line of lines) if (!this.#lines.has(line)) printNotice(line);
    this.#lines = new Set(lines);
  }
}

const formatState = ({ services, update }: RolloutState): string[] => [
  ...services.flatMap(({ name, instances }) =>
    instances
      .filter(({ outdated }) => !outdated)
      .map(({ id, node, state, message }) =>
        formatRow(
          name,
          id,
          node ?? '-',
          describeInstanceState({ state, message }),
          message.split('\n')[0] ?? '',
        ),
      ),
  ),
  ...(update?.services ?? []).map(({ name, state, updated, replicas }) =>
    formatRow(name, state.replace('_', ' '), `${updated} of ${replicas} replicas done`),
  ),
];

function reportSuccess(name: string, tolerated: Culprit | undefined): void {
  if (tolerated !== undefined)
    printNotice(`warning: update_config tolerated a failure: ${formatCause(tolerated)}`);
  printNotice(`${name} is ready`);
}

async function toFailureError(
  api: Api,
  name: string,
  { summary, culprit }: { readonly summary: string; readonly culprit: Culprit | undefined },
  state: RolloutState | string,
): Promise<StartupError> {
  const notes = typeof state === 'string' || !state.update ? [] : describeKept(name, state.update);
  const details = culprit === undefined ? [] : await describeCulprit(api, name, culprit);
  return new StartupError([`${name}: ${summary}`, ...details, ...notes].join('\n'));
}

async function toTimeoutError(
  api: Api,
  name: string,
  seconds: number,
  state: RolloutState | string,
): Promise<StartupError> {
  const heading = `${name} is not ready after ${seconds} s; the cluster keeps trying, and --wait-timeout waits longer`;
  if (typeof state === 'string') return new StartupError(`${heading}\n${state}`);
  const unready = state.services.filter(service => !isReady(service));
  const counts = unready.map(
    service => `${service.name}: ${countReady(service)} of ${service.replicas} replicas are ready`,
  );
  const [culprit] = unready.flatMap(({ name: service, instances }) =>
    instances
      .filter(entry => entry.state !== 'healthy' || entry.message !== '')
      .map(({ id, node, message, ...entry }) => ({
        service,
        instance: id,
        node,
        message: message || entry.state,
      })),
  );
  const details = culprit === undefined ? [] : await describeCulprit(api, name, culprit);
  return new StartupError([heading, ...counts, ...details].join('\n'));
}

function formatCause({ service, instance, node, message }: Culprit): string {
  const [cause] = message.split('\n');
  return `${service} (${instance}${node === null ? '' : ` on ${node}`})${cause && `: ${cause}`}`;
}

/** Returns the cause and the last log lines, which only the message of an exit includes. */
async function describeCulprit(api: Api, deployment: string, culprit: Culprit): Promise<string[]> {
  const { instance, message } = culprit;
  const request = { deployment, service: undefined, instance, tail: logLinesMax, follows: false };
  const recorded = message.split('\n').slice(1).join('\n');
  const output =
    recorded ||
    (await fetchLogs(api, request)
      .then(logs => (logs.isFound ? text(logs.text) : ''))
      .catch(() => ''));
  const lines = output === '' ? [] : output.trimEnd().split('\n').slice(-logLinesMax);
  const heading = lines.length === 0 ? [] : ['last log lines:'];
  return [formatCause(culprit), ...heading, ...lines.map(line => `  ${line}`)];
}
