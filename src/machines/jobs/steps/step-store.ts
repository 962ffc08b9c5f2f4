import { TreeWeigher } from '../../../common/collections/btree-weight.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';
import { stringBytes } from '../../contract/memory-estimate.ts';
import { isTerminal, type JobRecord } from '../job.ts';
import { formatStepKey, type Message, type Step, type StepTotals } from './step.ts';

/** The steps and messages of all jobs. Their keys start with the job's number. */
export type StepStore = {
  readonly steps: PersistentMap<Step>;
  readonly messages: PersistentMap<Message>;
  /** Has an entry for every job with steps or messages. */
  readonly stepTotals: PersistentMap<StepTotals>;
};

export const emptyStepStore: StepStore = {
  steps: PersistentMap.empty(),
  messages: PersistentMap.empty(),
  stepTotals: PersistentMap.empty(),
};

export const toStepKey = (step: Step): string => `${step.job}/${formatStepKey(step)}`;
export const toMessageKey = ({ job, name, order }: Message): string =>
  `${job}/${name}/${String(order).padStart(16, '0')}`;

/** Returns the range of the keys that start with `prefix` and a slash. */
export const toRange = (prefix: number | string): [string, string] => [`${prefix}/`, `${prefix}0`];

export const findStep = ({ steps }: StepStore, job: number, key: string): Step | undefined =>
  steps.get(`${job}/${key}`);

export const countSteps = ({ steps }: StepStore, job: number): number =>
  steps.size === 0 ? 0 : steps.count(...toRange(job));

export const countMessages = ({ messages }: StepStore, job: number): number =>
  messages.count(...toRange(job));

export const getTotals = ({ stepTotals }: StepStore, job: number): StepTotals =>
  stepTotals.get(String(job)) ?? {
    job,
    stepBytes: 0,
    messageBytes: 0,
    startedToken: 0,
    suspendedToken: 0,
  };

export const withTotals = <Store extends StepStore>(store: Store, totals: StepTotals): Store => ({
  ...store,
  stepTotals: store.stepTotals.with(String(totals.job), totals),
});

const measureValue = (step: Step | undefined): number => step?.value?.length ?? 0;

export function withStep<Store extends StepStore>(store: Store, step: Step): Store {
  const key = toStepKey(step);
  const totals = getTotals(store, step.job);
  const stepBytes = totals.stepBytes + measureValue(step) - measureValue(store.steps.get(key));
  const startedToken = Math.max(totals.startedToken, step.token);
  const steps = store.steps.with(key, step);
  return withTotals({ ...store, steps }, { ...totals, stepBytes, startedToken });
}

/** Adds an unread message, or removes it if `sign` is -1. */
export function withMessage<Store extends StepStore>(
  store: Store,
  message: Message,
  sign: 1 | -1,
): Store {
  const key = toMessageKey(message);
  const totals = getTotals(store, message.job);
  const messageBytes = totals.messageBytes + sign * message.data.length;
  const messages = sign > 0 ? store.messages.with(key, message) : store.messages.without(key);
  return withTotals({ ...store, messages }, { ...totals, messageBytes });
}

/** Whether the job's current claim has started a step's function. */
export const hasStartedStep = (store: StepStore, { number, run }: JobRecord): boolean =>
  store.stepTotals.get(String(number))?.startedToken === run.token;

/** Returns the store after a change to a job. Only its removal and its retry matter. */
export function followJob<Store extends StepStore>(
  store: Store,
  before: JobRecord,
  after: JobRecord | undefined,
): Store {
  const isRetried = after !== undefined && isTerminal(before) && !isTerminal(after);
  const { number } = before;
  if (!(after === undefined || isRetried) || !store.stepTotals.has(String(number))) return store;
  // BullMQ can run a completed job again, which then starts afresh.
  if (isRetried && before.state !== 'done') return reopenSteps(store, number);
  return {
    ...store,
    steps: store.steps.withoutRange(...toRange(number)),
    messages: store.messages.withoutRange(...toRange(number)),
    stepTotals: store.stepTotals.without(String(number)),
  };
}

/**
 * Forgets the steps that a manual retry runs again: unfinished ones, and failed ones after which
 * no step has started. A later step may have undone the job's work because of the failure.
 */
function reopenSteps<Store extends StepStore>(store: Store, job: number): Store {
  const all = store.steps.valuesIn(...toRange(job));
  const lastStart = all.reduce((last, { startOrder }) => Math.max(last, startOrder), 0);
  const reopened = all.filter(
    ({ kind, state, order }) =>
      kind === 'step' && state !== 'done' && (state !== 'failed' || order > lastStart),
  );
  const totals = getTotals(store, job);
  const stepBytes = reopened.reduce((sum, step) => sum - measureValue(step), totals.stepBytes);
  const steps = store.steps.withoutAll(reopened.map(toStepKey));
  return withTotals({ ...store, steps }, { ...totals, stepBytes });
}

const stepOverheadBytes = 350;
const messageOverheadBytes = 250;
const totalsBytes = 150;

/* A name is stored twice: in the record and in its key. */
const stepWeigher = new TreeWeigher<Step>(
  step => stepOverheadBytes + 2 * stringBytes(step.name) + measureValue(step),
);
const messageWeigher = new TreeWeigher<Message>(
  ({ name, data }) => messageOverheadBytes + 2 * stringBytes(name) + data.length,
);

export const estimateStepMemory = ({ steps, messages, stepTotals }: StepStore): number =>
  stepTotals.size === 0
    ? 0
    : stepTotals.size * totalsBytes + steps.weigh(stepWeigher) + messages.weigh(messageWeigher);
