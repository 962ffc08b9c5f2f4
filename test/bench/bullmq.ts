import { bullmqRows } from './bullmq-rows.ts';
import { type BullSystem, startGossipRaft, startPostgres, startRedis } from './bullmq-systems.ts';
import type { Group } from './comparison/row.ts';
import { parseSelection, runGroups } from './comparison/run-groups.ts';
import { createPeerReport } from './peer-report.ts';

const group: Group<BullSystem> = {
  start: async scope => {
    const [redis, postgres] = [await startRedis(scope), await startPostgres(scope)];
    const [http, grpc] = await startGossipRaft(scope);
    return [http, redis, grpc, postgres];
  },
  rows: bullmqRows,
};

/**
 * `npm run bench -- bullmq [--runs N] [--rows TEXT]`: runs one BullMQ program on three servers, on
 * Redis with `appendfsync always`, and on PostgreSQL.
 */
export async function benchBullMq(...args: string[]): Promise<void> {
  await runGroups('bullmq', parseSelection(args, [group]), renderBullReport);
}

const renderBullReport = createPeerReport({
  title: 'BullMQ',
  baselines: ['Redis', 'PostgreSQL'],
  setup: 'Redis (`appendfsync always`) and PostgreSQL (default settings) have one server each.',
  cpuUnit: 'job',
});
