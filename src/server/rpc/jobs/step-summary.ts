import { decodeUtf8, toBuffer } from '../../../common/codec/byte-string.ts';
import { errorMaxBytes, isTerminal, type JobRecord } from '../../../machines/jobs/job.ts';
import { isActionAllowed } from '../../../machines/jobs/operations/admin-operations.ts';
import type { Step } from '../../../machines/jobs/steps/step.ts';
import {
  countMessages,
  countSteps,
  getNote,
  type StepStore,
  selectRetried,
  toRange,
} from '../../../machines/jobs/steps/step-store.ts';
import type { JobNotes } from '../../../transport/generated/gossipraft/JobNotes.ts';
import { toExcerpt } from './excerpt.ts';

const listedStepsMax = 100;
const listedWaitsMax = 3;
const namedStepsMax = 10;
/** A listing describes the waits of no further job once it has scanned this many steps. */
const scannedStepsMax = 100_000;
/** JSON can take six bytes for one byte of a message. */
const parsedErrorMaxBytes = 8 * errorMaxBytes;

/** Describes a job's steps with the start of their values. Returns undefined if it has no steps or messages. */
export function summarizeSteps(store: StepStore, job: JobRecord): JobNotes['steps'] {
  if (!store.stepTotals.has(String(job.number))) return undefined;
  const steps = store.steps
    .valuesIn(...toRange(job.number))
    .sort((a, b) => a.startOrder - b.startOrder);
  const waiting = isTerminal(job) ? [] : steps.filter(({ state }) => state === 'waiting');
  return {
    count: steps.length,
    unreadMessages: countMessages(store, job.number),
    recent: steps.slice(-listedStepsMax).map(step => toSummary(store, step)),
    waiting: waiting.slice(0, listedStepsMax).map(step => toSummary(store, step)),
    keptFailures: isActionAllowed.retry(job) ? listKeptFailures(steps) : [],
  };
}

/** Returns a function that describes what the suspended jobs of one listing wait for. */
export function createWaitSelector(store: StepStore): (job: JobRecord) => JobNotes | undefined {
  let scannedCount = 0;
  return ({ state, number }) => {
    const count = state === 'scheduled' ? countSteps(store, number) : 0;
    if (count === 0 || scannedCount >= scannedStepsMax) return undefined;
    scannedCount += count;
    const waiting = store.steps
      .valuesIn(...toRange(number))
      .filter(step => step.state === 'waiting')
      .sort((a, b) => a.startOrder - b.startOrder);
    return {
      steps: { count, waiting: waiting.slice(-listedWaitsMax).map(step => toSummary(store, step)) },
    };
  };
}

function listKeptFailures(steps: readonly Step[]): string[] {
  const retried = new Set(selectRetried(steps));
  const kept = steps.filter(step => step.state === 'failed' && !retried.has(step));
  return kept.slice(0, namedStepsMax).map(({ name }) => name);
}

function toSummary(store: StepStore, step: Step) {
  const { kind, name, state, attempt, changedAtMs, waitsUntilMs, value } = step;
  const { startedAtMs } = getNote(store, step.job, step.startOrder);
  const error = readErrorMessage(step);
  const result = state === 'done' &&
    value !== undefined && { resultPreview: toExcerpt(toBuffer(value)) };
  return {
    kind,
    name,
    state,
    attempt,
    startedAtMs,
    changedAtMs,
    waitsUntilMs,
    ...(error && { error }),
    ...result,
  };
}

/** A gRPC client can store any JSON as an error. */
function readErrorMessage({ state, value }: Step): string | undefined {
  if (state === 'done' || value === undefined || value.length > parsedErrorMaxBytes)
    return undefined;
  const { message } = Object(JSON.parse(decodeUtf8(value)));
  return typeof message === 'string' ? toExcerpt(Buffer.from(message)) : undefined;
}
