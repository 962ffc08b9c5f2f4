import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue } from '../../../src/sdk/jobs/index.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import type { Evidence } from './check.ts';
import { appendToLedger, readLedger } from './ledger.ts';
import { counterKeys, createOrders, type Order, type OrderResult, queueName } from './order.ts';
import { WorkerPool } from './worker-pool.ts';

/** Each round adds orders, sends the approvals that are due, and kills a worker. */
const roundCount = 30;
const editRound = 10;
const restoreRound = 20;
const leaderKillRounds = [5, 15, 25];
/** An approval can precede its `receive`, or follow the edit, the restore or both. */
const approvalDelayRounds = [0, 0, 1, 2, 4, 11, 21];
const waitMaxMs = 180_000;
/** A run that is killed before it starts a step costs its job an attempt. */
const jobOptions = {
  leaseMs: 5000,
  maxAttempts: 100,
  backoff: { kind: 'fixed', ms: 100 },
} as const;

/** Runs orders through kills, an edit and a restore. */
export class Fulfilment {
  readonly #scope: TeardownScope;
  readonly #orders: ReadonlyMap<string, Order>;
  readonly #ledger: string;
  #cluster: TestCluster;
  #queue: Queue<Order, OrderResult>;
  #workers: WorkerPool;
  #backupLineCount = 0;

  constructor(scope: TeardownScope, cluster: TestCluster, count: number, ledger: string) {
    this.#scope = scope;
    this.#orders = createOrders(count);
    this.#ledger = ledger;
    this.#cluster = cluster;
    this.#queue = this.#openQueue();
    this.#workers = this.#startWorkers(1);
  }

  /** The cluster that is running, which changes with the restore. */
  get cluster(): TestCluster {
    return this.#cluster;
  }

  async run(): Promise<Evidence> {
    const { size } = this.#orders;
    await this.#queue.configure({ keep: { done: size } });
    const plan = [...this.#orders].map(([id, data], index) => {
      const addRound = Math.floor((index * roundCount) / size);
      const delay = approvalDelayRounds[index % approvalDelayRounds.length] ?? 0;
      return { id, data, addRound, approveRound: Math.min(addRound + delay, roundCount - 1) };
    });
    for (let round = 0; round < roundCount; round += 1) {
      const added = plan.filter(({ addRound }) => addRound === round);
      const due = plan.filter(o => o.approveRound === round && o.data.kind !== 'unapproved');
      if (round === editRound || round === restoreRound) await this.#workers.close();
      await this.#queue.addBulk(
        added.map(({ id, data }) => ({ type: 'order', id, data, ...jobOptions })),
      );
      await Promise.all([
        leaderKillRounds.includes(round) && this.#killLeader(),
        ...due.map(({ id }) => this.#approve(id)),
      ]);
      if (round === restoreRound) await this.#restore();
      if (round === editRound || round === restoreRound) this.#workers = this.#startWorkers(2);
      const isTaken = async () => (await this.#queue.counts()).ready <= added.length / 2;
      await until('the workers to claim the orders', isTaken, waitMaxMs);
      await this.#workers.killOldest();
    }
    await this.#waitForOrders();
    await this.#workers.close();
    return this.#collectEvidence();
  }

  #openQueue(): Queue<Order, OrderResult> {
    const options = { requestTimeoutMs: waitMaxMs };
    const queue = new Queue<Order, OrderResult>(this.#cluster.url, queueName, options);
    this.#scope.teardown(() => queue.close());
    return queue;
  }

  /** Starts two workers that use HTTP, and two that use gRPC. */
  #startWorkers(handlerVersion: number): WorkerPool {
    const targets = [this.#cluster.url, join(this.#cluster.folder, 'client.json')];
    const settings = { ledger: this.#ledger, handlerVersion, concurrency: 10 };
    const workers = new WorkerPool([...targets, ...targets], settings);
    this.#scope.teardown(() => workers.close());
    report(`started workers with version ${handlerVersion} of the handler`);
    return workers;
  }

  async #approve(id: string): Promise<void> {
    const value = randomUUID();
    await this.#queue.send(id, 'approval', value);
    appendToLedger(this.#ledger, { id, event: 'acknowledged', value });
  }

  async #killLeader(): Promise<void> {
    const leader = await this.#cluster.leader();
    await this.#cluster.kill(leader);
    this.#cluster.startServer(leader);
    report(`killed the leader ${leader}`);
  }

  /** No worker or sender may be running, because a restore loses whatever follows the backup. */
  async #restore(): Promise<void> {
    const file = join(this.#cluster.folder, 'orders.backup');
    const run = async (command: string): Promise<void> => {
      const { code, text } = await createCliRunner(() => this.#cluster).run(command, file);
      assert.equal(code, 0, text);
    };
    this.#backupLineCount = readLedger(this.#ledger).length;
    await run('backup');
    await this.#cluster.kill(...this.#cluster.ids, 'client');
    this.#cluster = await TestCluster.create(this.#scope);
    await run('restore');
    for (const id of this.#cluster.ids) this.#cluster.startServer(id);
    this.#cluster.startGateway();
    await this.#cluster.leader();
    this.#queue = this.#openQueue();
    report('restored a backup into a new cluster');
  }

  /** Reports a timeout instead of throwing it, so that the checks can name the orders. */
  async #waitForOrders(): Promise<void> {
    const haveEnded = async (): Promise<boolean> => {
      const { done, dead } = await this.#queue.counts();
      return done + dead === this.#orders.size;
    };
    await until('all orders to end', haveEnded, waitMaxMs).catch(error => report(error.message));
  }

  async #collectEvidence(): Promise<Evidence> {
    const results = new Map<string, OrderResult>();
    for (const id of this.#orders.keys()) {
      const job = await this.#queue.get(id);
      if (job?.state === 'done' && job.result) results.set(id, job.result);
      else report(`${id}: ${JSON.stringify(job)}`);
    }
    const client = createClient({ endpoints: [this.#cluster.url] });
    this.#scope.teardown(() => client.close());
    const counters = new Map<string, number>();
    for (const key of Object.values(counterKeys))
      counters.set(key, Number((await client.kv.get(key))?.value));
    const ledger = readLedger(this.#ledger);
    return {
      orders: this.#orders,
      ledger,
      backupLineCount: this.#backupLineCount,
      results,
      counters,
    };
  }
}

const report = (text: string): void => console.log(`${process.uptime().toFixed(0)} s: ${text}`);
