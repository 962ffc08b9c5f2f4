import { type Cluster, Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { installLibrary } from '../fixtures/install-library.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { startPostmaster, startServers } from './stores.ts';

/** Starts an order, and resolves with the sum of its steps' results once that is stored. */
type RunOrder = () => Promise<unknown>;

export type StepSystem = {
  readonly name: string;
  /** Prepares to run `concurrency` orders at a time, until `scope` ends. */
  open(concurrency: number, scope: TeardownScope): Promise<RunOrder>;
  /** Total CPU time of the servers, in microseconds. */
  cpuUs(): number;
  /** Does maintenance that the store would do in the background of a longer run. */
  maintain?(): Promise<unknown>;
};

export const stepNames = ['charge', 'reserve', 'pack', 'ship', 'mail'];
export const concurrencyMax = 50;

/** The order that every system runs. Each step returns 1. */
async function runSteps(
  step: (name: string, run: () => Promise<number>) => Promise<number>,
): Promise<number> {
  let sum = 0;
  for (const name of stepNames) sum += await step(name, async () => 1);
  return sum;
}

/** Starts three servers. Returns one system that uses the leader's gateway, and one with gRPC. */
export async function startGossipRaft(scope: TeardownScope): Promise<[StepSystem, StepSystem]> {
  const { url, openGrpc, cpuUs } = await startServers(scope);
  const createSystem = (name: string, producer: Cluster, consumer: Cluster): StepSystem => ({
    name,
    cpuUs,
    async open(concurrency, rowScope) {
      const queue = new Queue(producer, `${name}-${concurrency}`);
      rowScope.teardown(() => queue.close());
      const worker = new Worker(consumer, queue.name, (_, { step }) => runSteps(step), {
        concurrency,
      });
      rowScope.teardown(() => worker.close());
      await worker.waitUntilReady();
      return async () => (await queue.finished((await queue.add('order', null)).id)).result;
    },
  });
  return [createSystem('HTTP', url, url), createSystem('gRPC', openGrpc(), openGrpc())];
}

type Workflow = () => Promise<number>;
type Pool = {
  query(text: string): Promise<unknown>;
  on(event: 'error', listener: (error: Error) => void): unknown;
  end(): Promise<void>;
};

/** The parts of DBOS and `pg` that are used here. */
type DbosLibraries = {
  readonly Pool: new (options: object) => Pool;
  readonly DBOS: {
    setConfig(config: object): void;
    launch(): Promise<void>;
    shutdown(options: { deregister: boolean }): Promise<void>;
    registerWorkflow(workflow: Workflow, options: { name: string }): Workflow;
    startWorkflow(workflow: Workflow): () => Promise<{ getResult(): Promise<number> }>;
    runStep(run: () => Promise<number>, options: { name: string }): Promise<number>;
  };
};

/** Loads DBOS and its driver. The first call installs them. */
export const loadDbos = (): DbosLibraries => ({
  DBOS: installLibrary<DbosLibraries>('@dbos-inc/dbos-sdk', 5).DBOS,
  Pool: installLibrary<DbosLibraries>('pg', 8).Pool,
});

/** Starts one PostgreSQL with its default settings, and DBOS in this process. */
export async function startDbos(scope: TeardownScope): Promise<StepSystem> {
  const { DBOS, Pool } = loadDbos();
  const [port = 0] = await freePorts(1);
  const cpuUs = startPostmaster(scope, port);
  const url = `postgresql://postgres@127.0.0.1:${port}/postgres`;
  // One connection per order, and DBOS's default of ten for its own work. They stay open, because
  // the CPU time of a backend that has exited cannot be read.
  const pool = new Pool({ connectionString: url, max: concurrencyMax + 10, idleTimeoutMillis: 0 });
  // `end` does not wait for its connections to close, so they can still see the server stop.
  pool.on('error', () => undefined);
  scope.teardown(() => pool.end());
  await until('PostgreSQL to start', () => pool.query('SELECT 1').catch(() => undefined));
  const order = DBOS.registerWorkflow(() => runSteps((name, run) => DBOS.runStep(run, { name })), {
    name: 'order',
  });
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl: url,
    systemDatabasePool: pool,
    logLevel: 'warn',
  });
  scope.teardown(() => DBOS.shutdown({ deregister: true }));
  await DBOS.launch();
  return {
    name: 'DBOS',
    cpuUs,
    open: async () => async () => (await DBOS.startWorkflow(order)()).getResult(),
    // Autovacuum runs only once a minute, so a turn would meet dead rows and outdated statistics.
    maintain: () => pool.query('VACUUM ANALYZE'),
  };
}
