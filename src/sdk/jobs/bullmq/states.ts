import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import type { JobState } from '../../../machines/jobs/job.ts';

/** BullMQ's `failed` is final. Our `failed` waits for a retry, which BullMQ calls `delayed`. */
export const bullMqStateOf = {
  blocked: 'waiting-children',
  scheduled: 'delayed',
  ready: 'waiting',
  claimed: 'active',
  failed: 'delayed',
  done: 'completed',
  dead: 'failed',
  cancelled: 'failed',
  expired: 'failed',
} as const satisfies Readonly<Record<JobState, string>>;

/** A job state in BullMQ's terms. */
export type BullMqState = (typeof bullMqStateOf)[JobState];
/** Jobs that BullMQ calls `prioritized` or `paused` are `waiting` here, so both are empty. */
export type BullMqJobType = BullMqState | 'wait' | 'prioritized' | 'paused';

export const bullMqJobTypes: readonly BullMqJobType[] = [
  ...new Set(Object.values(bullMqStateOf)),
  'prioritized',
  'paused',
];

/** Returns our states for one of BullMQ's. */
export function toJobStates(call: string, type: BullMqJobType): readonly JobState[] {
  const name = type === 'wait' ? 'waiting' : type;
  if (!bullMqJobTypes.includes(name)) {
    throw new InvalidArgumentError(
      `${call}: unknown state ${JSON.stringify(type)}; expected one of ` +
        `${bullMqJobTypes.join(', ')}. For other states, use queue.list() or queue.counts()`,
    );
  }
  const all = Object.keys(bullMqStateOf) as JobState[];
  return all.filter(state => bullMqStateOf[state] === name);
}
