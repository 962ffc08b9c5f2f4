import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { aPut, type Bench, warmUp } from './bursts.ts';
import { latenciesOf } from './figures.ts';
import { sendAll } from './http-load.ts';
import { requestsFor } from './own-side.ts';
import { pausesIn, startTelling } from './pauses.ts';
import { memoryOf } from './processes.ts';
import type { EnduranceRow } from './suites.ts';

const clients = 64;
const perBurst = 20_000;

/** Runs all rows back to back against the same cluster. */
export async function runEndurance(
  suite: string,
  rows: readonly EnduranceRow[],
  bench: Bench,
): Promise<void> {
  const owner = new Owner();
  try {
    const cluster = await TestCluster.create(owner, { timing: 'default' });
    startTelling(cluster);
    cluster.startClient();
    await cluster.leader();
    const puts = requestsFor(aPut, cluster.url);
    await warmUp(puts, bench);
    const load = { clients, count: Math.max(clients, perBurst * bench.scale) };
    for (const { name, seconds } of rows) {
      const { term } = await cluster.view();
      const told = new Map(cluster.ids.map(id => [id, cluster.output(id).length]));
      const startedAt = performance.now();
      const took: Float64Array[] = [];
      let command = '';
      while (performance.now() - startedAt < 1000 * seconds * bench.scale || took.length === 0) {
        const sent = await sendAll(puts, load);
        took.push(sent.microseconds);
        command = sent.command;
      }
      const sorted = Float64Array.from(took.flatMap(some => [...some])).sort();
      const figures = {
        rate: (1000 * sorted.length) / (performance.now() - startedAt),
        ...{ ...latenciesOf(sorted), elections: (await cluster.view()).term - term },
        ...pausesIn(cluster.ids.map(id => cluster.output(id).slice(told.get(id)))),
        memory: Math.max(...cluster.ids.map(id => memoryOf(cluster, id))),
        clientServerMemory: memoryOf(cluster, 'client'),
      };
      bench.done({ suite, row: name, side: 'gossip-raft', command, runs: [figures] });
    }
  } finally {
    await owner.end();
  }
}
