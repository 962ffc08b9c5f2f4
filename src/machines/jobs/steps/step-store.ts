import { TreeWeigher } from '../../../common/collections/btree-weight.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';
import { stringBytes } from '../../contract/memory-estimate.ts';
import { isTerminal, type JobRecord } from '../job.ts';
import { formatStepKey, type Message, type Step, type StepNote, type StepTotals } from './step.ts';

/** The steps and messages of all jobs. Their keys start with the job's number. */
export type StepStore = {
  readonly steps: PersistentMap<Step>;
  readonly messages: PersistentMap<Message>;
  readonly stepNotes: PersistentMap<StepNote>;
  /** Has an entry for every job with steps or messages. */
  readonly stepTotals: PersistentMap<StepTotals>;
};

export const emptyStepStore: StepStore = {
  steps: PersistentMap.empty(),
  messages: PersistentMap.empty(),
  stepNotes: PersistentMap.empty(),
  stepTotals: PersistentMap.empty(),
};

export const toStepKey = (step: Step): string => `${step.job}/${formatStepKey(step)}`;
export const toMessageKey = ({ job, name, order }: Message): string =>
  `${job}/${name}/${String(order).padStart(16, '0')}`;
export const toNoteKey = ({ job, id }: Pick<StepNote, 'job' | 'id'>): string => `${job}/${id}`;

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

/** A record from below feature level 15 has no note, and precedes all events that have one. */
export const getNote = ({ stepNotes }: StepStore, job: number, id: number): StepNote =>
  stepNotes.get(toNoteKey({ job, id })) ?? {
    job,
    id,
    startedAtMs: 0,
    eventAtMs: 0,
    eventOrder: id,
    isSmall: false,
  };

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
  const noteKey = toNoteKey({ job: message.job, id: message.order });
  const stepNotes = sign > 0 ? store.stepNotes : store.stepNotes.without(noteKey);
  return withTotals({ ...store, messages, stepNotes }, { ...totals, messageBytes });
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
  if (isRetried && before.state !== 'done')
    return withoutSteps(store, number, selectRetried(store.steps.valuesIn(...toRange(number))));
  return {
    ...store,
    steps: store.steps.withoutRange(...toRange(number)),
    messages: store.messages.withoutRange(...toRange(number)),
    stepNotes: store.stepNotes.withoutRange(...toRange(number)),
    stepTotals: store.stepTotals.without(String(number)),
  };
}

/**
 * Returns the steps that a manual retry runs again: unfinished ones, and failed ones after which
 * no step has started. A later step may have undone the job's work because of the failure.
 */
export function selectRetried(all: readonly Step[]): Step[] {
  const lastStart = all.reduce((last, { startOrder }) => Math.max(last, startOrder), 0);
  return all.filter(
    ({ kind, state, order }) =>
      kind === 'step' && state !== 'done' && (state !== 'failed' || order > lastStart),
  );
}

export function withoutSteps<Store extends StepStore>(
  store: Store,
  job: number,
  removed: readonly Step[],
): Store {
  const totals = getTotals(store, job);
  const stepBytes = removed.reduce((sum, step) => sum - measureValue(step), totals.stepBytes);
  const steps = store.steps.withoutAll(removed.map(toStepKey));
  const noteKeys = removed.map(({ startOrder: id }) => toNoteKey({ job, id }));
  const stepNotes = store.stepNotes.withoutAll(noteKeys.sort((a, b) => (a < b ? -1 : 1)));
  return withTotals({ ...store, steps, stepNotes }, { ...totals, stepBytes });
}

const stepOverheadBytes = 350;
const messageOverheadBytes = 250;
const totalsBytes = 150;
const noteBytes = 170;

/* A name is stored twice: in the record and in its key. */
export const estimateStepBytes = (step: Step): number =>
  stepOverheadBytes + 2 * stringBytes(step.name) + measureValue(step);
export const stepWeigher = new TreeWeigher(estimateStepBytes);
const messageWeigher = new TreeWeigher<Message>(
  ({ name, data }) => messageOverheadBytes + 2 * stringBytes(name) + data.length,
);

export const estimateStepMemory = ({
  steps,
  messages,
  stepNotes,
  stepTotals,
}: StepStore): number =>
  stepTotals.size === 0
    ? 0
    : stepTotals.size * totalsBytes +
      stepNotes.size * noteBytes +
      steps.weigh(stepWeigher) +
      messages.weigh(messageWeigher);
