import { RequestProblem } from '../../api/core/problem.ts';
import {
  foreignJobProblem,
  scheduleNotFound,
  scheduleTakenText,
} from '../../api/jobs/job-problems.ts';
import { orOlder } from '../or-older.ts';
import type { Query } from './calls.ts';

/*
 * Checks that a write concerns the caller's queue. They read no content, so `queues:manage` suffices.
 * If the job or schedule does not exist, the write decides: it may be the retry of a removal.
 */

const findOwner = async (
  query: Query,
  machine: 'jobs' | 'schedules',
  id: string,
): Promise<string | undefined> => {
  const found = await orOlder<{ readonly queue: string | undefined } | undefined>(
    query(`${machine}.owner`, { id }),
    async () => (await query(`${machine}.get`, { id })).found,
  );
  return found?.queue;
};

/** Throws `jobNotFound` if a queue is given, and the job belongs to another. */
export async function rejectForeignJob(
  query: Query,
  id: string,
  queue: string | undefined,
): Promise<void> {
  if (queue === undefined) return;
  const owner = (await findOwner(query, 'jobs', id)) ?? queue;
  if (owner !== queue) throw foreignJobProblem(id, owner, queue);
}

const isForeignSchedule = async (
  query: Query,
  id: string,
  queue: string | undefined,
): Promise<boolean> =>
  queue !== undefined && ((await findOwner(query, 'schedules', id)) ?? queue) !== queue;

/** Throws `scheduleNotFound` if a queue is given, and the schedule belongs to another. */
export async function rejectForeignSchedule(
  query: Query,
  id: string,
  queue: string | undefined,
): Promise<void> {
  if (await isForeignSchedule(query, id, queue)) throw scheduleNotFound(id);
}

/** Throws `idConflict` for the ID of another queue's schedule. The machine does so only from level 19 on. */
export async function rejectTakenScheduleId(
  query: Query,
  id: string,
  queue: string,
): Promise<void> {
  if (await isForeignSchedule(query, id, queue)) throw new RequestProblem(...scheduleTakenText);
}
