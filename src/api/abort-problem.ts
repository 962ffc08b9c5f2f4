import type { JobState } from '../machines/jobs/job.ts';
import type { AdminAction } from '../machines/jobs/operations/admin-operations.ts';
import { RequestProblem, type RequestProblemCode } from './core/problem.ts';
import {
  describeIdConflict,
  formatAllowedStates,
  formatJobIndex,
  prerequisiteRemovedText,
  scheduleTakenText,
} from './jobs/job-problems.ts';
import { consumerProblemTexts } from './journal/consumer-problems.ts';
import { removalProblemBuilders } from './journal/removal-problems.ts';

type ProblemText = readonly [
  code: RequestProblemCode,
  detail: string,
  hint: string,
  more?: Readonly<Record<string, string>>,
];

const problemsByReason: Readonly<Record<string, ProblemText>> = {
  notANumber: [
    'notANumber',
    'the stored value is not a number (expected a decimal integer)',
    'Set the key to an integer such as 0 first.',
  ],
  outOfRange: [
    'notANumber',
    'the result does not fit in a 64-bit integer',
    'Use a smaller increment, or reset the key.',
  ],
  lockHeld: [
    'lockHeld',
    'the lock is held by another holder',
    'Retry after the lock is released or expires, or wait for it with {"waitMs":30000}.',
  ],
  lineTooLong: [
    'lockHeld',
    'the lock is held by another holder and its wait queue is full',
    'Try again later.',
  ],
  staleToken: [
    'staleToken',
    'the lock is not held with this fencing token: it has expired or has another holder',
    'Acquire the lock again, then re-read the data it protects.',
  ],
  leaseNotFound: [
    'leaseNotFound',
    'there is no such lease: it expired, was revoked or never existed',
    'Grant a new lease with POST /v1/leases. Keys and locks are deleted with their lease.',
  ],
  leaseIsPrivate: [
    'leaseIsPrivate',
    'the lease is private to one key or lock, so nothing else can be attached to it',
    'Grant a shared lease with POST /v1/leases.',
  ],
  jobNotHeld: [
    'staleToken',
    'the token does not hold the job: the job was cancelled, the attempt has ended or its lease has expired',
    'Nothing was changed. Stop working on this job and claim another.',
  ],
  stepNotRunning: [
    'wrongState',
    'the step has ended, or was not started under this token',
    'Nothing was changed. A step commits only once, while its function runs.',
  ],
  stepResultTooLarge: [
    'tooLarge',
    'the steps of the job hold 16 MiB, so it can store no result over 4 KiB',
    'Nothing was changed. Commit a smaller result, or continue in a new job.',
  ],
  tooManyMessages: [
    'queueFull',
    'the job has reached the limit of 1,000 unread messages or 16 MiB',
    'Retry after its handler has received some. Check that both use the same message name.',
  ],
  idAndDeduplication: [
    'wrongShape',
    'a job has both a custom ID and a deduplication ID',
    'Use only one of them.',
  ],
  debounceWithoutDelay: [
    'wrongShape',
    'a debounced job has no delay',
    'Set its delay to the debounce period.',
  ],
  queueNotPaused: [
    'aborted',
    'the queue is not paused, so it cannot take imported jobs',
    'Do not resume a queue during its import.',
  ],
  invalidImport: [
    'wrongShape',
    'an imported job has invalid JSON, or a log of over 64 KiB',
    'Import jobs with "gossip-raft import bullmq", which checks them first.',
  ],
  flowIncomplete: [
    'aborted',
    'parts of the flow are missing, so none of its jobs was added',
    'Add the flow again. Its upload must finish within five minutes.',
  ],
  flowTooLarge: ['tooLarge', 'the flow has over 100,000 jobs', 'Split it into smaller flows.'],
  ...consumerProblemTexts,
  scheduleTaken: scheduleTakenText,
  tooManySchedules: [
    'tooManySchedules',
    'the cluster has reached the maximum number of schedules',
    'Delete an unused schedule. List them with GET /v1/schedules.',
  ],
  deploymentNotFound: [
    'deploymentNotFound',
    'there is no such deployment',
    'List the deployments with GET /v1/deployments.',
  ],
  serviceNotFound: [
    'deploymentNotFound',
    'the deployment has no such service',
    'List its services with GET /v1/deployments/{name}.',
  ],
  instanceNotFound: [
    'deploymentNotFound',
    'there is no such instance; "service list" shows their IDs',
    'List the instances with GET /v1/deployments/{name}.',
  ],
  prerequisiteRemoved: [...prerequisiteRemovedText],
  nodeNotFound: [
    'nodeNotFound',
    'there is no such node; a server is a node only if it runs services, which need a "workloads" section',
    'List the nodes with "node list" or GET /v1/nodes. To move the leadership, use "leader transfer".',
  ],
  notSettled: [
    'cannotMove',
    'the instance is not running, is being replaced, or its predecessor has not stopped yet',
    'Retry when GET /v1/deployments/{name} shows it healthy with no replacement in progress.',
  ],
  volumesMoving: [
    'cannotMove',
    'another move of volumes is in progress in this deployment',
    'Retry when GET /v1/deployments/{name} shows no "move".',
  ],
  volumesInMove: [
    'volumeInUse',
    'the volumes of this deployment are being moved',
    'Nothing was deleted. Retry when the move has ended.',
  ],
  volumeNotFound: [
    'volumeNotFound',
    'there is no such volume under that deployment name',
    'List the volumes with "volume list" or GET /v1/volumes.',
  ],
  noVolumes: [
    'cannotMove',
    'the instance has no volumes to leave behind',
    'Move it without "emptyVolumes" (--empty-volumes).',
  ],
  deploymentTooLarge: [
    'tooLarge',
    'the services and their files are larger than 3 MiB in total',
    'Put large files into an image or a volume.',
  ],
  tooManyPorts: [
    'aborted',
    'the cluster can publish at most 500 ports across all deployments',
    'Put several services behind one port, or remove unused deployments.',
  ],
  graceTooShort: [
    'badParameter',
    '"graceMs" must be at least 1.5 * "fenceMs" + 500',
    'A lost node must stop its instances before they are rescheduled. See GET /v1/placement.',
  ],
  tooManyInstances: [
    'aborted',
    'the cluster can run at most 10,000 instances',
    'Scale down or remove a deployment. List them with GET /v1/deployments.',
  ],
  nothingBefore: [
    'cannotMove',
    'the deployment has no previous version to roll back to',
    'Deploy the version you want instead. Scaling is no release: to undo it, scale again.',
  ],
  answerTooLarge: [
    'tooLarge',
    'the values in the response would exceed 64 KiB in total',
    'Give each range a lower "limit", or read large values separately with GET /v1/kv/{key}?revision=.',
  ],
  rangeTooLarge: [
    'rangeTooLarge',
    'the range contains too many keys for one operation',
    'Split it into narrower ranges.',
  ],
  reservedKey: [
    'badParameter',
    'the key begins with a zero byte, which is reserved for internal keys',
    'Choose another key.',
  ],
  futureRevision: [
    'futureRevision',
    'the revision does not exist yet',
    'Use a revision from an earlier response.',
  ],
};

/** Abort reasons that carry an argument after a space, such as `lowPort 80`. */
const problemBuildersByReason: Readonly<Record<string, (detail: string) => ProblemText>> = {
  userNotFound: detail => ['userNotFound', detail, 'List the users with GET /v1/auth/users.'],
  roleNotFound: detail => ['roleNotFound', detail, 'List the roles with GET /v1/auth/roles.'],
  tokenNotFound: detail => ['tokenNotFound', detail, 'List the tokens with GET /v1/auth/tokens.'],
  userExists: detail => ['userExists', detail, 'Choose another name, or change the existing user.'],
  roleInUse: detail => ['roleInUse', detail, 'Remove the role from its users first.'],
  builtInRole: detail => ['builtInRole', detail, 'Create a role with another name.'],
  notGranted: detail => ['notGranted', detail, 'Check the spelling. Nothing was changed.'],
  lastAdmin: detail => ['lastAdmin', detail, 'Create another admin with a token first.'],
  authLimit: detail => ['authLimit', detail, 'Remove those that are no longer used.'],
  machineNotFound: detail => [
    'machineNotFound',
    detail,
    'GET /v1/machines lists the state machines. Servers load them with --machine FILE.',
  ],
  machineFailed: (argument): ProblemText => {
    const [reason = '-', ...message] = argument.split(' ');
    const more = reason === '-' ? {} : { reason };
    return ['machineFailed', message.join(' '), 'Nothing was changed.', more];
  },
  streamConflict: last => [
    'streamConflict',
    `"after" does not match: ${last === '0' ? 'the stream has no entries' : `the stream's last entry is ${last}`}`,
    'Nothing was stored. Read the stream again, and pass the sequence number of its last entry.',
    { last },
  ],
  streamRestored: last => [
    'streamConflict',
    'the cluster was restored or replaced, and no longer has the entry that "after" names',
    'Nothing was stored. Read the stream again from its start.',
    { last },
  ],
  batchMissing: batchId => [
    'preconditionFailed',
    `the batch ${batchId}, which this one follows, is not stored`,
    'Nothing was stored. Wait for the outcome of that batch, and send this one again.',
  ],
  consumerNotFound: name => [
    'consumerNotFound',
    `there is no consumer "${name}"`,
    'List the consumers with "gossip-raft consumer list" or GET /v1/consumers.',
  ],
  consumerBehind: name => [
    'consumerBehind',
    `the consumer "${name}" has not processed all of these entries`,
    'Nothing was deleted. Let it catch up, or remove it. To delete the entries anyway, pass "force" (--force).',
  ],
  consumerMoved: next => [
    'consumerConflict',
    `the consumer has moved to ${next}`,
    'Nothing was changed. Read again from that position.',
  ],
  tooManyConsumers: max => [
    'aborted',
    `the cluster has reached the limit of ${max} consumers`,
    'Remove unused ones, or let one consumer read a prefix.',
  ],
  futurePosition: nextSeq => [
    'badParameter',
    `a consumer cannot be beyond the end of the journal: the next entry will be ${nextSeq}`,
    `To skip every existing entry, pass ${nextSeq}.`,
  ],
  ...removalProblemBuilders,
  nowhereToGo: reasons => [
    'cannotMove',
    `the instance cannot be moved: ${reasons}`,
    'Choose another node from GET /v1/nodes, or omit the target node.',
  ],
  cannotCopy: obstacle => [
    'cannotMove',
    `the instance cannot be moved with its data: ${obstacle}`,
    'To start it elsewhere without its data, pass --empty-volumes ("emptyVolumes": true).',
  ],
  volumeInUse: name => [
    'volumeInUse',
    `the deployment uses the volume ${name}`,
    'Nothing was deleted. Remove the deployment or its mount first, or select an old copy by its ID.',
  ],
  ambiguousVolume: name => [
    'aborted',
    `the servers hold several copies of the volume ${name}, and the cluster has no record of which is current`,
    'Find them with "volume list", and delete all but one with "volume remove DEPLOYMENT ID".',
  ],
  tooManyVolumes: service => [
    'tooLarge',
    `the service ${service} has more than 100 volumes and bind mounts`,
    'Mount fewer, larger directories.',
  ],
  inOneUnit: (argument): ProblemText => {
    const [service, other] = argument.split(' ');
    return [
      'aborted',
      `${service} runs in one unit with ${other}, which would be scaled or restarted too`,
      'Remove "ServiceType" from the file to run the services separately, or restart or redeploy the whole deployment.',
    ];
  },
  noDriver: (argument): ProblemText => {
    const [driver, ...noteWords] = argument.split(' ');
    const suffix = noteWords.length === 0 ? '' : `: ${noteWords.join(' ')}`;
    return [
      'cannotRun',
      `no server has the driver ${driver}${suffix}`,
      'GET /v1/nodes lists the drivers. Enable one under "workloads" in the configuration.',
    ];
  },
  notAllowed: detail => [
    'wrongShape',
    detail,
    'Change the file, or workloads.allow on the servers.',
  ],
  doublePort: port => [
    'portTaken',
    `port ${port} is already published`,
    'Choose another port, or remove the deployment that uses it (see GET /v1/deployments).',
  ],
  jobNotFound: id => [
    'jobNotFound',
    `there is no job ${JSON.stringify(id)}: it never existed, has been removed or is in another queue`,
    'GET /v1/jobs lists the jobs.',
  ],
  stepNotFound: name => [
    'wrongState',
    `the job has no step ${JSON.stringify(name)}`,
    'Nothing was changed. "job get" and GET /v1/jobs/{id} list its steps.',
  ],
  stepNotWaiting: name => [
    'wrongState',
    `the job does not wait for ${JSON.stringify(name)}`,
    'Nothing was changed. Its handler may not have got there yet; see the "waiting_for" of the job.',
  ],
  jobEnded: state => [
    'wrongState',
    `the job is ${state}, so it can receive no message`,
    'Retry the job first if it should run again.',
  ],
  wrongJobState: (argument): ProblemText => {
    const [state, action] = argument.split(' ') as [JobState, AdminAction];
    const detail = `the job is ${state}; "${action}" requires one of these states: ${formatAllowedStates(action)}`;
    return [
      'wrongState',
      detail,
      'Nothing was changed. To wake a job that may be running, send it a message.',
    ];
  },
  idConflict: words => describeIdConflict(...words.split(' ')),
  parentNotFound: index => [
    'parentNotFound',
    `${index === '' ? 'the job' : formatJobIndex(index)} depends on a job that does not exist`,
    'Add the parent job first, or put it earlier in the same array.',
  ],
  queueAtLimit: jobsMax => [
    'queueFull',
    `the queue is full: it allows at most ${jobsMax} unfinished jobs`,
    'Retry after some jobs finish, or raise the queue\'s "maxJobs" setting.',
  ],
  queueFull: bytesMax => [
    'queueFull',
    `job storage is full: all jobs together would exceed ${bytesMax} bytes`,
    'Remove finished jobs with POST /v1/jobs/bulk, or retry later. GET /v1/queues shows usage.',
  ],
};

/** Identifies a job in a batch by its index, for error messages. */
/** Converts the reason a transaction aborted to an API error. `index` is the failed operation. */
export function abortProblem(reason: string, index?: number): RequestProblem {
  const [name = '', ...argumentWords] = reason.split(' ');
  const problemText =
    problemBuildersByReason[name]?.(argumentWords.join(' ')) ??
    problemsByReason[reason] ??
    describeUnknownReason(reason);
  const [code, detail, hint, more] = problemText;
  const prefix = index === undefined ? '' : `operation ${index} (counted from 0): `;
  return new RequestProblem(code, `${prefix}${detail}`, hint, more);
}

/** Fallback for abort reasons added by a newer server version. */
const describeUnknownReason = (reason: string): ProblemText => [
  'aborted',
  `the transaction was aborted: ${reason}`,
  'See docs/reference/http-api.md for the requirements of this operation.',
];
