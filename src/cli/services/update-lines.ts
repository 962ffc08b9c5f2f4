import { formatRow } from '../support/print.ts';
import type { DeploymentDetails } from './service-types.ts';

type UpdateBody = NonNullable<DeploymentDetails['update']>;
type State = UpdateBody['state'];

const headings: Readonly<Record<State, string>> = {
  updating: 'update in progress',
  completed: 'update completed',
  paused:
    'update failed and is paused: deploy a fix, deploy the same file to try again, or roll back',
  rolling_back: 'rollback in progress',
  rolled_back: 'rollback completed',
  rollback_paused: 'rollback failed and is paused: deploy a file that works',
};
const headingsAfterFailure: Readonly<Partial<Record<State, string>>> = {
  completed: 'update completed, with failures that its policy tolerates',
  rolling_back: 'update failed and is being rolled back',
  rolled_back: 'update failed and was rolled back',
};

/** A rollback would not undo the restart, but the release before it. */
const failedRestart = 'restart failed and is paused: remove the cause, and restart again';

export const describeUpdate = ({ kind, state, failure }: UpdateBody): string =>
  kind === 'restart' && state === 'paused'
    ? failedRestart
    : ((failure === null ? undefined : headingsAfterFailure[state]) ?? headings[state]);

/** Says which services an automatic rollback has left on the new release. */
export function describeKept(deployment: string, { kept }: UpdateBody): string[] {
  if (kept.length === 0) return [];
  const subject = `${kept.join(', ')} ${kept.length === 1 ? 'keeps' : 'keep'}`;
  return [
    `${subject} the new release; to undo all of it, run "gossip-raft service rollback ${deployment}"`,
  ];
}

/** Describes an update: its state, the progress of each service, and why it failed. */
export function formatUpdate(deployment: string, update: UpdateBody | null): readonly string[] {
  if (update === null) return [];
  const { services, failure } = update;
  const [cause = '', ...output] = failure?.message.split(/\r?\n/) ?? [];
  const details = [
    ...services.map(({ name, state: serviceState, updated, replicas, failed }) =>
      formatRow(
        name,
        serviceState.replace('_', ' '),
        `${updated} of ${replicas} done${failed > 0 ? `, ${failed} failed` : ''}`,
      ),
    ),
    ...(failure === null
      ? []
      : [formatRow(failure.service, `${failure.instance} failed on ${failure.node}`, cause)]),
    ...output.map(line => `  ${formatRow(line)}`),
    ...describeKept(deployment, update),
  ];
  return [describeUpdate(update), ...details.map(line => `  ${line}`)];
}
