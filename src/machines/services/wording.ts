import { featureLevels } from '../../common/feature-levels.ts';

/*
 * Placement reasons and instance messages. They are replicated state, so changing one needs a new
 * feature level and a new table.
 */

type Load = { readonly node: string; readonly level: number };

const previousInstanceWait = 'waiting for the previous instance of its services to stop';

/** Whether a pending instance's message says that it waits for another service. */
export const isDependencyWait = (message: string): boolean =>
  /^waiting for .+ to (?:start|become healthy|complete)\b/.test(message);

/** Says what ended the wait that a pending instance's message describes. */
function describeEndOfWait(message: string): string {
  if (message === previousInstanceWait) return 'previous instance stopped';
  if (isDependencyWait(message)) return 'dependency ready';
  return message.startsWith('waiting for ') ? 'data available' : 'server available';
}

const plainWording = {
  newReplica: 'new replica',
  outdated: (cause: 'update' | 'restart' | 'rollback'): string => cause,
  exited: 'restart after exit',
  waiting: (_reason: string, obstacle: string): string => obstacle,
  waitEnded: describeEndOfWait,
  previousInstanceWait,
  nodeDraining: (node: string) => `${node} is draining`,
  nodeStopping: (node: string) => `${node} is shutting down`,
  nodeLost: (node: string) => `${node} is down or unreachable`,
  givenUp: (node: string | undefined) => `${node} shut down or lost contact with the cluster`,
  moved: (by: string) => `moved by ${by}`,
  rebalanced: (from: Load, to: Load) =>
    `rebalancing: load ${from.level} on ${from.node}, ${to.level} on ${to.node}`,
  spread: 'spreading the replicas',
  replacementFailed: (cause: string) => `replacement failed: ${cause}`,
  score: (level: number, recentCount: number, sameCount: number) =>
    `load ${level}, ${recentCount} recently placed, ${sameCount} of this service`,
  notCandidate: 'excluded from this placement',
  silent: 'down or unreachable',
  noAgent: 'services are not enabled',
  draining: 'draining',
  cordoned: 'cordoned',
  noDriver: (driver: string) => `the ${driver} driver is not available`,
  unmetConstraint: (constraint: string) => `does not match ${constraint}`,
  noCpu: (cpus: number) => `not enough unreserved CPU (${cpus} in total)`,
  noMemory: (mib: number) => `not enough unreserved memory (${mib} MiB in total)`,
};
export type Wording = Readonly<typeof plainWording>;

/** The wording below feature level 11. */
export const originalWording: Wording = {
  newReplica: 'it is wanted',
  outdated: () => 'its deployment has changed',
  exited: 'it had ended',
  waiting: reason => reason,
  waitEnded: () => 'it waits',
  previousInstanceWait: 'what ran its services before has to end first',
  nodeDraining: node => `${node} drains`,
  nodeStopping: plainWording.nodeStopping,
  nodeLost: node => `${node} is lost`,
  givenUp: node => `${node} gives it up`,
  moved: by => `${by} moves it`,
  rebalanced: (from, to) => `${from.node} has load ${from.level}, ${to.node} ${to.level}`,
  spread: plainWording.spread,
  replacementFailed: cause => `migration failed: ${cause}`,
  score: (level, recentCount, sameCount) =>
    `load ${level}, ${recentCount} new, ${sameCount} of the same`,
  notCandidate: 'it is to run elsewhere',
  silent: 'nothing is heard of it',
  noAgent: 'it runs no services',
  draining: 'it drains',
  cordoned: 'it is cordoned',
  noDriver: driver => `it has no driver ${driver}`,
  unmetConstraint: constraint => `it is not ${constraint}`,
  noCpu: cpus => `of its ${cpus} CPUs too much is taken`,
  noMemory: mib => `of its ${mib} MiB too much is taken`,
};

export const getWording = (featureLevel: number): Wording =>
  featureLevel >= featureLevels.updatePolicies ? plainWording : originalWording;
