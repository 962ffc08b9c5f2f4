import type { ValueOf } from '../../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  optional,
  text,
} from '../../../common/codec/codecs.ts';
import { mebibyte } from '../../../common/types.ts';
import { payloadMaxBytes } from '../job.ts';

/* The records of durable steps. Changing a limit requires a new feature level. */

export const stepsMax = 10_000;
/** After the step that fails at `stepsMax`, a job has this many more to undo its work. */
export const reservedStepsMax = 100;
export const stepNameMaxBytes = 200;
/** A key adds the step's kind and index to its name. */
export const stepKeyMaxBytes = stepNameMaxBytes + 20;
/** The limit on a step's result, and on a message. */
export const stepValueMaxBytes = payloadMaxBytes;
/** A job whose steps hold this much stores only small results. Unread messages have the same limit. */
export const stepBytesMax = 16 * mebibyte;
export const smallStepValueMaxBytes = 4096;
export const unreadMessagesMax = 1000;
/** A race of up to this many waits follows the log. Each outcome costs a report for each of them. */
export const racingWaitsMax = 100;
export const reportsPerOperationMax = 1000;
export const stepsPerPageMax = 1000;

export const stepKinds = ['step', 'sleep', 'receive'] as const;
export const stepStates = ['running', 'waiting', 'done', 'failed', 'timedOut'] as const;
export const stepStateCodec = enumeration(...stepStates);
export const stepNameCodec = text({ min: 1, max: stepNameMaxBytes });
export const stepKeyCodec = text({ min: 1, max: stepKeyMaxBytes });
export const stepValueCodec = byteString({ min: 1, max: stepValueMaxBytes });

export const stepCodec = fields({
  job: count({ min: 1 }),
  kind: enumeration(...stepKinds),
  name: stepNameCodec,
  /** Counts the handler's earlier `receive` calls with this name. 0 for the other kinds. */
  index: count({ max: stepsMax }),
  state: stepStateCodec,
  /** The number of times that its function has been started. */
  attempt: count(),
  /** The fencing token of the claim that last started its function, or 0. */
  token: count(),
  /** Orders the job's steps by their first start. It is comparable with `order`. */
  startOrder: count(),
  /**
   * Orders the outcomes as the handler learned them, so that a race has the same winner in every
   * run. 0 until a report has returned the outcome to the worker.
   */
  order: count(),
  /** Log time at which a waiting step is due, or 0 for never. */
  dueAtMs: count(),
  /** Wall-clock times, for display. `waitsUntilMs` corresponds to `dueAtMs`. */
  changedAtMs: count(),
  waitsUntilMs: count(),
  /** JSON: the result or message if it is `done`, and otherwise its latest error. */
  value: optional(stepValueCodec),
});
export type Step = ValueOf<typeof stepCodec>;
export type StepRef = Pick<Step, 'kind' | 'name' | 'index'>;

/** A message that no `receive` has taken yet. */
export const messageCodec = fields({
  job: count({ min: 1 }),
  name: stepNameCodec,
  order: count(),
  data: stepValueCodec,
});
export type Message = ValueOf<typeof messageCodec>;

/** The fields that steps and unread messages have from feature level 15. Their own encodings are frozen. */
export const stepNoteCodec = fields({
  job: count({ min: 1 }),
  /** The step's `startOrder`, or the message's `order`. */
  id: count(),
  /** Wall-clock time of the first start, or 0 if it is unknown. */
  startedAtMs: count(),
  /** Log time at which the step ended, its deadline passed or its message arrived. */
  eventAtMs: count(),
  /** Orders the events of one millisecond. 0 for a deadline. */
  eventOrder: count(),
  /** Whether the step started beyond `stepBytesMax`, so that its result must be small. */
  isSmall: flag,
});
export type StepNote = ValueOf<typeof stepNoteCodec>;
export type StepEvent = Pick<StepNote, 'eventAtMs' | 'eventOrder'>;

/** What a job's steps and messages add up to, so that no write has to scan them. */
export const stepTotalsCodec = fields({
  job: count({ min: 1 }),
  stepBytes: count(),
  messageBytes: count(),
  /** The fencing token of the last claim that started a step's function. */
  startedToken: count(),
  /** The fencing token of the last claim that ended with a suspension. */
  suspendedToken: count(),
});
export type StepTotals = ValueOf<typeof stepTotalsCodec>;

/** Identifies a step within its job, as in `receive/approval/00000`. */
export const formatStepKey = ({ kind, name, index }: StepRef): string =>
  `${kind}/${name}/${String(index).padStart(5, '0')}`;

export const hasEnded = ({ state }: Pick<Step, 'state'>): boolean =>
  state !== 'running' && state !== 'waiting';
