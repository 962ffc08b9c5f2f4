import { drainBacklog, timeAddToStart } from '../jobs.ts';
import type { QueueTarget } from '../queue-targets.ts';
import {
  createCountedTurn,
  createLatencyTurn,
  createRateTurn,
  loadSchedule,
  loneSchedule,
  type Row,
} from './row.ts';

/** Includes this process, because the two SDKs do different shares of the work. */
const readCpuUs = (target: QueueTarget) => (): number => {
  const { user, system } = process.cpuUsage();
  return target.cpuUs() + user + system;
};

export const createWorkerRow = (concurrency: number): Row<QueueTarget> => ({
  name: `One worker at concurrency ${concurrency}`,
  unit: 'per second',
  schedule: { ...loadSchedule, warmUpMs: 4000 },
  prepare: target =>
    createCountedTurn(100 + 20 * concurrency, async count => {
      const { perSecond, cpuUs } = await drainBacklog(target, count, { concurrency, prefetch: 0 });
      return { value: perSecond, cpuUs };
    }),
});

export const addToStartRow: Row<QueueTarget> = {
  name: 'From adding a job to its start',
  unit: 'ms',
  schedule: loneSchedule,
  prepare: async (target, scope) =>
    createLatencyTurn(readCpuUs(target), await timeAddToStart(target, scope)),
};

/** Leaves its jobs in the queue, so it must follow the rows with a worker. */
export const createAddRow = (jobsPerRequest: number, clients: number): Row<QueueTarget> => ({
  name: `Adding jobs ${jobsPerRequest} at a time, ${clients} clients`,
  unit: 'per second',
  schedule: { ...loadSchedule, warmUpMs: 2000, turnMs: 400 },
  prepare: target => createRateTurn(readCpuUs(target), clients, () => target.add(jobsPerRequest)),
});
