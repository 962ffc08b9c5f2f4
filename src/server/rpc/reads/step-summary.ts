import { decodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import { errorMaxBytes, isTerminal, type JobRecord } from '../../../machines/jobs/job.ts';
import type { Step } from '../../../machines/jobs/steps/step.ts';
import { countMessages, type StepStore, toRange } from '../../../machines/jobs/steps/step-store.ts';
import type { JobNotes } from '../../../transport/generated/gossipraft/JobNotes.ts';

const listedStepsMax = 100;
const shownErrorMaxBytes = 256;
/** JSON can take six bytes for one byte of a message. */
const parsedErrorMaxBytes = 8 * errorMaxBytes;

/** Describes a job's steps without their values. Returns undefined if it has no steps or messages. */
export function summarizeSteps(store: StepStore, job: JobRecord): JobNotes['steps'] {
  if (!store.stepTotals.has(String(job.number))) return undefined;
  const steps = store.steps
    .valuesIn(...toRange(job.number))
    .sort((a, b) => a.startOrder - b.startOrder);
  const waiting = isTerminal(job) ? [] : steps.filter(({ state }) => state === 'waiting');
  return {
    count: steps.length,
    unreadMessages: countMessages(store, job.number),
    recent: steps.slice(-listedStepsMax).map(toSummary),
    waiting: waiting.slice(0, listedStepsMax).map(toSummary),
  };
}

function toSummary(step: Step) {
  const { kind, name, state, attempt, changedAtMs, waitsUntilMs } = step;
  const error = readErrorMessage(step);
  return { kind, name, state, attempt, changedAtMs, waitsUntilMs, ...(error && { error }) };
}

/** A gRPC client can store any JSON as an error. */
function readErrorMessage({ state, value }: Step): string | undefined {
  if (state === 'done' || value === undefined || value.length > parsedErrorMaxBytes)
    return undefined;
  const { message } = Object(JSON.parse(decodeUtf8(value)));
  return typeof message === 'string' ? truncateUtf8(message, shownErrorMaxBytes) : undefined;
}
