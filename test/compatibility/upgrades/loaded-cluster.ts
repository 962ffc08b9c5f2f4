import { pathToFileURL } from 'node:url';
import type { ExecutionContext } from 'ava';
import * as currentSdk from '../../../src/sdk/client.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { buildRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { Writers } from '../../fixtures/writers.ts';
import { bullmqJobCount, writeBullmq } from '../bullmq-scenario.ts';
import { toExtensionFlags, writeExtensions } from '../extension-scenario.ts';
import { ruleJobIds, writeJobRules } from '../level-13-scenario.ts';
import { type Release, releases } from '../release-table.ts';
import { RecordingClient, writeRound } from '../scenario.ts';
import {
  type LoadClient,
  Pace,
  processJobs,
  startAppends,
  startCounter,
  startDeposits,
} from './clients.ts';
import { journalBytes, StoredJournal } from './stored-journal.ts';
import { checkStoredKeys, storedPrefix, writeStoredKeys } from './stored-keys.ts';

const readLedger = 'GET /v1/machines/ledger/queries/read';
const startTimeoutMs = 120_000;
type Rows = Record<string, unknown>[];

/** A cluster whose processes change their version while clients use it. No SDK call may fail. */
export class LoadedCluster {
  readonly cluster: TestCluster;
  readonly #t: ExecutionContext;
  readonly #http: RecordingClient;
  readonly #pace = new Pace();
  readonly #clients: LoadClient[] = [];
  readonly #expected = { keys: 0, jobs: 0, notes: 0 };
  readonly #journal: StoredJournal;
  #writers: Writers | undefined;

  private constructor(t: ExecutionContext, cluster: TestCluster) {
    this.#t = t;
    this.cluster = cluster;
    this.#http = new RecordingClient(cluster);
    this.#journal = new StoredJournal(t, cluster, this.#pace);
    t.teardown(() => {
      const lines = [...cluster.ids, 'client'].flatMap(id => cluster.output(id).split('\n'));
      // Each line starts with its time.
      if (!t.passed) t.log(lines.sort((a, b) => (a < b ? -1 : 1)).join('\n'));
    });
  }

  /**
   * Starts every process on a release, writes data, and starts the clients. The cluster
   * has a custom machine, the etcd API and a non-voter, n3.
   */
  static async start(t: ExecutionContext, release: Release): Promise<LoadedCluster> {
    const { main } = buildRelease(release);
    // Each snapshot ends an archive file.
    const limits = { snapshotIntervalBytes: Math.max(20_000, journalBytes / 256) };
    const cluster = await TestCluster.create(t, {
      timing: 'default',
      limits,
      count: 4,
      nonVoters: 1,
    });
    for (const id of cluster.ids) {
      const [etcdPort = 0] = await freePorts(1);
      cluster.extraFlags.set(id, toExtensionFlags(etcdPort));
    }
    for (const id of cluster.ids) cluster.startServer(id, [], main);
    cluster.startGateway(main);
    await cluster.waitForHealth('GREEN');
    const loaded = new LoadedCluster(t, cluster);
    await until('the feature level', () => loaded.hasLevel(releases[release].featureLevel));
    await loaded.#startLoad(await import(new URL('client.js', pathToFileURL(main)).href));
    return loaded;
  }

  async hasLevel(level: number): Promise<boolean> {
    return (await this.cluster.view()).members.every(member => member.command_level === level);
  }

  /** Restarts a server on a release, by default on the current build. */
  async restart(id: string, release?: Release): Promise<void> {
    await this.#stop(id);
    await this.#expectProgress(`${id} is down`);
    const { length } = this.cluster.output(id);
    this.cluster.startServer(id, [], release && buildRelease(release).main);
    // A server joins the cluster before it has started its APIs, but handles SIGTERM only after that.
    await until(
      `${id} to start`,
      () => this.cluster.output(id).includes('serves the etcd API', length),
      startTimeoutMs,
    );
    await this.cluster.waitForHealth('GREEN');
    await this.#expectProgress(`${id} is back`);
  }

  async upgradeGateway(): Promise<void> {
    await this.#stop('client');
    this.cluster.startGateway();
    await this.cluster.leader();
  }

  async lead(id: string): Promise<void> {
    await until(`${id} leads`, async () => {
      await this.#http.attempt('POST /v1/leader/transfer', { to: id });
      return (await this.cluster.leader()) === id;
    });
    await this.#expectProgress(`${id} leads`);
  }

  /** Writes to every state machine under the name `round`. */
  writeAll(round: string): Promise<void> {
    const expected = this.#expected;
    return this.#pace.slowDuring(async () => {
      await writeRound(this.#http, round);
      await writeExtensions(this.cluster, round);
      await writeJobRules(this.cluster, round);
      await writeBullmq(this.cluster, round);
      expected.keys += 8;
      expected.jobs += 13 + ruleJobIds.length + bullmqJobCount;
      expected.notes += 1;
    });
  }

  /** Stops the clients, and checks that every server has every acknowledged write once. */
  async check(): Promise<void> {
    await this.#writers?.stop();
    for (const client of this.#clients) await client.stop();
    this.#t.log(`calls per client: ${this.#countCalls().join(', ')}`);
    await this.#journal.check();
    await this.#writers?.check(this.#t, this.#journal.endSeq, this.#journal.trimmedSeqs);
    const { commit_index: index } = await this.cluster.view();
    const queries = this.cluster.ids.map(id => `consistency=local&server=${id}&minIndex=${index}`);
    const [first, ...others] = await Promise.all(queries.map(query => this.#readAll(query)));
    this.#t.deepEqual(
      {
        keys: first?.keys.length,
        jobs: first?.jobs.length,
        notes: first?.ledger.notes.length,
      },
      this.#expected,
    );
    for (const other of others) this.#t.deepEqual(other, first);
    for (const query of queries) await checkStoredKeys(new RecordingClient(this.cluster), query);
  }

  async #startLoad(releasedSdk: typeof currentSdk): Promise<void> {
    const [t, cluster, pace] = [this.#t, this.cluster, this.#pace];
    await until('the machine', async () => (await this.#http.attempt(readLedger)).status === 200);
    await writeStoredKeys(this.#http);
    await this.#journal.write();
    await this.writeAll('before');
    this.#expected.jobs += await processJobs(t, cluster, 'before');
    this.#startCounter(releasedSdk, 'released-sdk');
    this.#startCounter(currentSdk, 'current-sdk');
    this.#clients.push(
      ...startAppends(t, cluster, pace),
      ...this.#journal.startClients(),
      startDeposits(t, cluster, pace),
    );
    this.#writers = new Writers(cluster, 2, pace.pause);
  }

  #startCounter(sdk: typeof currentSdk, key: string): void {
    this.#clients.push(startCounter(this.#t, this.cluster, sdk, key, this.#pace));
    this.#expected.keys += 1;
  }

  #countCalls(): number[] {
    return [this.#writers?.ackedCount ?? 0, ...this.#clients.map(({ count }) => count())];
  }

  /** Without this check after each step, the next step could end an outage and hide it. */
  async #expectProgress(state: string): Promise<void> {
    const countsBefore = this.#countCalls();
    await until(`progress of all clients while ${state}`, () =>
      this.#countCalls().every((count, index) => count >= (countsBefore[index] ?? 0) + 5),
    );
  }

  async #stop(id: string): Promise<void> {
    this.cluster.signal(id, 'SIGTERM');
    this.#t.is(await this.cluster.waitForExit(id), 0, this.cluster.output(id));
  }

  async #readAll(query: string) {
    const { keys } = await this.#http.send<{ keys: Rows }>(`GET /v1/kv?${query}&limit=1000`);
    const { jobs } = await this.#http.send<{ jobs: Rows }>(`GET /v1/jobs?${query}&limit=1000`);
    const ledger = await this.#http.send<{ result: { notes: string[] } }>(`${readLedger}?${query}`);
    return {
      ledger: ledger.result,
      keys: keys
        .filter(({ key }) => !String(key).startsWith(storedPrefix))
        .map(({ key, value, version, lease }) => [key, value, version, lease]),
      jobs: jobs.map(({ id, state, attempt }) => [id, state, attempt]),
    };
  }
}
