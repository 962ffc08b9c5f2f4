import assert from 'node:assert/strict';
import { measure } from './bullmq-rows.ts';
import { type Group, type Row, repeat } from './comparison/row.ts';
import { parseSelection, runGroups } from './comparison/run-groups.ts';
import { createPeerReport } from './peer-report.ts';
import {
  concurrencyMax,
  loadDbos,
  type StepSystem,
  startDbos,
  startGossipRaft,
  stepNames,
} from './steps-systems.ts';
import { findProgram } from './stores.ts';

/**
 * `npm run bench -- steps [--runs N] [--rows TEXT]`: runs orders of five durable steps on three
 * servers, and on DBOS with one PostgreSQL.
 */
export async function benchSteps(...args: string[]): Promise<void> {
  const selection = parseSelection(args, [group]);
  try {
    for (const program of ['initdb', 'postgres']) findProgram(program, 'postgresql');
    loadDbos();
  } catch (error) {
    console.log(
      `skipped: the benchmark needs PostgreSQL, and DBOS from npm. ${(error as Error).message}`,
    );
    return;
  }
  await runGroups('steps', selection, renderStepsReport);
}

const createRow = (concurrency: number, warmUpMs: number): Row<StepSystem> => ({
  name: `Steps at concurrency ${concurrency}`,
  unit: 'per second',
  schedule: { warmUpMs, turnsPerRun: 2, turnMs: 900 },
  async prepare(system, scope) {
    const runOrder = await system.open(concurrency, scope);
    const runChecked = async (): Promise<void> => assert.equal(await runOrder(), stepNames.length);
    return async durationMs => {
      await system.maintain?.();
      return measure(
        system,
        async () => stepNames.length * (await repeat(durationMs, concurrency, runChecked)),
      );
    };
  },
});

const group: Group<StepSystem> = {
  start: async scope => {
    const dbos = await startDbos(scope);
    const [http, grpc] = await startGossipRaft(scope);
    return [http, dbos, grpc];
  },
  // The concurrent row is first, because it warms up the code for both.
  rows: [createRow(concurrencyMax, 4000), createRow(1, 1000)],
};

const renderStepsReport = createPeerReport({
  title: 'durable steps',
  baselines: ['DBOS'],
  setup: 'DBOS uses one unreplicated PostgreSQL server with default settings.',
  cpuUnit: 'step',
});
