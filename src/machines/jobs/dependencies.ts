import { type ByteString, encodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { States } from '../contract/draft.ts';
import { type ChildLink, countChildren, getLinks, listChildren } from './bull/bull-links.ts';
import { customIdMaxBytes, getJobId, type JobRecord, type JobState, parentsMax } from './job.ts';
import type { JobTable } from './job-table.ts';

/* The jobs that a job waits for: its prerequisites, and then its BullMQ children. */

export type Dependency = {
  readonly id: string;
  readonly queue: string | undefined;
  /** Undefined if the job has been removed, and its outcome with it. */
  readonly state: JobState | undefined;
  getResult(): ByteString | undefined;
};

export const countDependencies = (
  { number, flow }: JobRecord,
  states: States | undefined,
): number => (flow?.parents.length ?? 0) + countChildren(getLinks(states), number);

/** Yields up to `parentsMax` dependencies. Without `states`, it omits BullMQ's children. */
export function* listDependencies(
  table: JobTable,
  job: JobRecord,
  states?: States,
  from = 0,
): Generator<Dependency> {
  const prerequisites = job.flow?.parents ?? [];
  for (const number of prerequisites.slice(from)) {
    const prerequisite = table.get(number);
    const id = getJobId(prerequisite ?? { number, name: undefined });
    const { queue, state, run } = prerequisite ?? {};
    yield { id, queue, state, getResult: () => run?.result };
  }
  let count = Math.max(0, prerequisites.length - from);
  if (states === undefined) return;
  const skip = Math.max(0, from - prerequisites.length);
  for (const link of listChildren(getLinks(states), job.number, undefined, skip)) {
    if (count === parentsMax) return;
    count += 1;
    yield describeChild(table, link, prerequisites.length + skip + count);
  }
}

/** A link keeps the outcome of a child that has been removed. `position` keeps a cut ID unique. */
function describeChild(
  table: JobTable,
  { queue, id, status, value }: ChildLink,
  position: number,
): Dependency {
  const child = table.get(table.queue(queue)?.bull?.findNumber(id) ?? 0);
  const fullId = child === undefined ? `${queue}:${id}` : getJobId(child);
  const suffix = `#${position}`;
  const fits = Buffer.byteLength(fullId) <= customIdMaxBytes;
  const isDone = status === 'processed';
  return {
    id: fits ? fullId : truncateUtf8(fullId, customIdMaxBytes - suffix.length) + suffix,
    queue,
    state: isDone ? 'done' : (child?.state ?? 'dead'),
    getResult: () => (isDone && value !== undefined ? encodeUtf8(value) : undefined),
  };
}
