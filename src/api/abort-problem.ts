import { RequestProblem, type RequestProblemCode } from './core/problem.ts';

type Words = readonly [code: RequestProblemCode, detail: string, hint: string];

const problems: Readonly<Record<string, Words>> = {
  notANumber: [
    'notANumber',
    'the value is not a decimal whole number',
    'Put a number such as 0 under the key first.',
  ],
  outOfRange: [
    'notANumber',
    'the sum does not fit into 64 bits',
    'Start again from a smaller value.',
  ],
  lockHeld: [
    'lockHeld',
    'somebody else holds the lock',
    'Try again later: it is released or expires. Or wait for it: {"waitMs":30000}.',
  ],
  lineTooLong: [
    'lockHeld',
    'somebody else holds the lock, and too many wait for it already',
    'Try again later.',
  ],
  staleToken: [
    'staleToken',
    'the lock is not held under this token: it has expired, or somebody else holds it',
    'Acquire the lock again, and check what you were about to do.',
  ],
  leaseNotFound: [
    'leaseNotFound',
    'there is no such lease: it has ended, and what hung on it is gone',
    'POST /v1/leases grants a new one.',
  ],
  leaseIsPrivate: [
    'leaseIsPrivate',
    'the lease was made for a single key or lock, and takes nothing else',
    'POST /v1/leases grants one that takes many.',
  ],
  jobNotHeld: [
    'staleToken',
    'the token does not hold the job: it is settled, or was lost in time',
    'Nothing was changed. Stop working on it, and claim another one.',
  ],
  tooManySchedules: [
    'tooManySchedules',
    'there are as many schedules as there may be',
    'Remove one that nobody needs: GET /v1/schedules lists them.',
  ],
  deploymentNotFound: [
    'deploymentNotFound',
    'there is no such deployment',
    'GET /v1/deployments lists them.',
  ],
  serviceNotFound: [
    'deploymentNotFound',
    'the deployment has no such service',
    'GET /v1/deployments/{name} shows its services.',
  ],
  instanceNotFound: [
    'deploymentNotFound',
    'there is no such instance',
    'GET /v1/deployments/{name} shows what runs.',
  ],
  nodeNotFound: ['nodeNotFound', 'there is no such node', 'GET /v1/nodes lists them.'],
  notSettled: [
    'cannotMove',
    'the instance is not well, is being replaced, or the one before it has not ended yet',
    'Try again when GET /v1/deployments/{name} shows it healthy, and alone.',
  ],
  tooManyPorts: [
    'aborted',
    'all deployments together publish at most 500 ports',
    'Let one service take what comes for several, or remove what nobody needs.',
  ],
  graceTooShort: [
    'badParameter',
    '"graceMs" must be at least one and a half times "fenceMs", and half a second',
    'Servers must have ended everything before others begin it: GET /v1/placement shows both.',
  ],
  tooManyInstances: [
    'aborted',
    'all servers together take at most 10,000 instances',
    'Remove what nobody needs: GET /v1/deployments lists them.',
  ],
  nothingBefore: [
    'cannotMove',
    'the deployment was never anything else',
    'Deploy what it shall be.',
  ],
  answerTooLarge: [
    'tooLarge',
    'the values that it would answer with are larger than 64 KiB together',
    'Read large values with GET /v1/kv/{key}?revision=, at the revision of the answer.',
  ],
  rangeTooLarge: [
    'rangeTooLarge',
    'the range has more keys than one operation may touch',
    'Split it into narrower ranges.',
  ],
  reservedKey: [
    'badParameter',
    "the key begins with a zero byte; such keys are the cluster's own",
    'Choose another one.',
  ],
  futureRevision: [
    'futureRevision',
    'the revision is not there yet',
    'Use a revision that an answer has named.',
  ],
};

/** Reasons that come with a number, or with words. */
const detailed: Readonly<Record<string, (detail: string) => Words>> = {
  nowhereToGo: reasons => [
    'cannotMove',
    `the instance cannot go there: ${reasons}`,
    'Name another node, or none: GET /v1/nodes shows them.',
  ],
  noDriver: (said): Words => {
    const [driver, ...note] = said.split(' ');
    const why = note.length === 0 ? '' : `: ${note.join(' ')}`;
    return [
      'cannotRun',
      `no server has the driver ${driver}${why}`,
      'GET /v1/nodes shows what each can run; "workloads" of the configuration allows it.',
    ];
  },
  doublePort: port => [
    'portTaken',
    `the port ${port} is published already`,
    'Choose another one, or remove the deployment that has it: GET /v1/deployments lists them.',
  ],
  lowPort: port => [
    'portTaken',
    `the port ${port} belongs to the system: those from 1024 on can be published`,
    'Choose another one.',
  ],
  idConflict: place => [
    'idConflict',
    `${place === '' ? 'it' : jobAt(place)} has the id of a job with another queue, type or payload`,
    'Choose another id, or read that job with GET /v1/jobs/{id}.',
  ],
  parentNotFound: place => [
    'parentNotFound',
    `${place === '' ? 'it' : jobAt(place)} waits for a job that is not there`,
    'Add that one first, or before it in the same array.',
  ],
  queueAtLimit: jobsMax => [
    'queueFull',
    `the queue takes no more than ${jobsMax} jobs that are not at rest`,
    'Try again when some are done, or change "maxJobs" of the queue.',
  ],
  queueFull: bytesMax => [
    'queueFull',
    `all jobs together would take more than ${bytesMax} bytes`,
    'GET /v1/queues shows what there is. Remove what is at rest with POST /v1/jobs/bulk, or wait.',
  ],
};

/** One of many jobs that somebody has sent. */
export const jobAt = (place: string): string => `job ${place} (counted from 0)`;

/** Why a transaction has had no effect, as an answer. */
export function abortProblem(reason: string, place?: number): RequestProblem {
  const [name = '', ...rest] = reason.split(' ');
  const words = detailed[name]?.(rest.join(' ')) ?? problems[reason] ?? unknownWords(reason);
  const [code, detail, hint] = words;
  const where = place === undefined ? '' : `operation ${place} (counted from 0): `;
  return new RequestProblem(code, `${where}${detail}`, hint);
}

/** Servers of a newer version may have reasons of their own. */
const unknownWords = (reason: string): Words => [
  'aborted',
  `it cannot be done: ${reason}`,
  'docs/http.md tells what it needs.',
];
