import { featureLevels } from '../../../common/feature-levels.ts';
import { createRowCounter, type Steps } from '../../../common/steps.ts';
import type { Draft } from '../../contract/draft.ts';
import { jobsSlot } from '../state.ts';
import { racingWaitsMax, type Step, type StepEvent, type StepNote } from './step.ts';
import { getNote, type StepStore, toNoteKey, toRange, withStep } from './step-store.ts';

/*
 * An outcome gets its `order` when a report first returns it, and every run of the handler follows
 * that order. An earlier assignment would contradict a worker that has acted on another outcome
 * without asking for this one. So a worker asks for all competing outcomes in one operation, which
 * orders them by their events in the log.
 */

export const hasStepControl = ({ level }: Draft): boolean => level >= featureLevels.stepControl;

export function changeNote(draft: Draft, job: number, id: number, change: Partial<StepNote>): void {
  if (!hasStepControl(draft)) return;
  const state = draft.get(jobsSlot);
  const note = { ...getNote(state, job, id), ...change };
  draft.set(jobsSlot, { ...state, stepNotes: state.stepNotes.with(toNoteKey(note), note) });
}

export function assignOrder(draft: Draft, step: Step): Step {
  const ordered = { ...step, order: draft.nextToken() };
  draft.set(jobsSlot, withStep(draft.get(jobsSlot), ordered));
  return ordered;
}

/** Orders the new outcomes of one operation. Returns those that it did not hold back, by `startOrder`. */
export function* orderOutcomes(draft: Draft, ended: readonly Step[]): Steps<Map<number, Step>> {
  const byJob = new Map<number, Map<number, Step>>();
  for (const step of ended)
    byJob.set(step.job, (byJob.get(step.job) ?? new Map()).set(step.startOrder, step));
  const isStepOver = createRowCounter();
  const ordered = new Map<number, Step>();
  for (const [job, steps] of byJob) {
    for (const step of selectNext(draft.get(jobsSlot), job, [...steps.values()])) {
      ordered.set(step.startOrder, assignOrder(draft, step));
      if (isStepOver()) yield;
    }
  }
  return ordered;
}

const compareEvents = (a: StepEvent, b: StepEvent): number =>
  a.eventAtMs - b.eventAtMs || a.eventOrder - b.eventOrder;

/**
 * Sorts a job's outcomes, and holds back the waits that ended after an unread message arrived. The
 * handler may ask for that message next, as in a loop that collects votes until a deadline.
 */
function selectNext(store: StepStore, job: number, steps: readonly Step[]): readonly Step[] {
  if (steps.length === 1) return steps;
  const getEvent = ({ startOrder }: Step): StepEvent => getNote(store, job, startOrder);
  const sorted = steps.toSorted((a, b) => compareEvents(getEvent(a), getEvent(b)));
  const unread = store.messages.valuesIn(...toRange(job));
  if (unread.length === 0 || steps.length > racingWaitsMax) return sorted;
  const oldest = getNote(store, job, Math.min(...unread.map(({ order }) => order)));
  const last = sorted.findLastIndex(
    step => step.kind === 'step' || compareEvents(getEvent(step), oldest) < 0,
  );
  return sorted.slice(0, Math.max(0, last) + 1);
}
