import { pathToFileURL } from 'node:url';
import type { ExecutionContext } from 'ava';
import { featureLevels } from '../../../src/common/feature-levels.ts';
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
  #writers: Writers | undefined;
  #journal: StoredJournal | undefined;
  /** The reads from the server that started last. They end when it has indexed its journal. */
  #indexBuild: Promise<unknown> | undefined;
  /** The level whose features the clients use. */
  #level = 0;

  private constructor(t: ExecutionContext, cluster: TestCluster) {
    this.#t = t;
    this.cluster = cluster;
    this.#http = new RecordingClient(cluster);
    t.teardown(() => {
      const lines = [...cluster.ids, 'client'].flatMap(id => cluster.output(id).split('\n'));
      // Each line starts with its time.
      if (!t.passed) t.log(lines.sort((a, b) => (a < b ? -1 : 1)).join('\n'));
    });
  }

  /** Starts every process on a release, writes data, and starts the clients. */
  static async start(t: ExecutionContext, release: Release): Promise<LoadedCluster> {
    const hasExtensions = releases[release].featureLevel >= featureLevels.nonVoters;
    const { main } = buildRelease(release);
    // Each snapshot ends an archive file.
    const limits = { snapshotIntervalBytes: Math.max(20_000, journalBytes / 256) };
    const cluster = await TestCluster.create(t, {
      timing: 'default',
      limits,
      ...(hasExtensions && { count: 4, nonVoters: 1 }),
    });
    for (const id of hasExtensions ? cluster.ids : []) {
      const [etcdPort = 0] = await freePorts(1);
      cluster.extraFlags.set(id, toExtensionFlags(etcdPort));
    }
    for (const id of cluster.ids) cluster.startServer(id, [], main);
    cluster.startGateway(main);
    await cluster.waitForHealth('GREEN');
    const loaded = new LoadedCluster(t, cluster);
    await loaded.#startLoad(release);
    return loaded;
  }

  /** Whether the cluster also runs a custom machine, the etcd API and a non-voter, n3. */
  get hasExtensions(): boolean {
    return this.#level >= featureLevels.nonVoters;
  }

  /** Waits for a release's feature level, and from then on also uses its features and its SDK. */
  async useRelease(release: Release): Promise<void> {
    const hadStreams = this.#level >= featureLevels.journalStreams;
    this.#level = releases[release].featureLevel;
    await until(`the feature level of ${release}`, () => this.hasLevel(this.#level));
    const isMachineActive = async () => (await this.#http.attempt(readLedger)).status === 200;
    if (this.hasExtensions) await until('the machine is active', isMachineActive);
    const name = `on-${release.replaceAll('.', '-')}`;
    await this.writeAll(name);
    this.#expected.jobs += await processJobs(this.#t, this.cluster, name);
    const sdkUrl = new URL('client.js', pathToFileURL(buildRelease(release).main));
    this.#startCounter(await import(sdkUrl.href), `sdk-${release}`);
    if (!hadStreams && this.#level >= featureLevels.journalStreams)
      this.#clients.push(...startAppends(this.#t, this.cluster, this.#pace));
  }

  async hasLevel(level: number): Promise<boolean> {
    return (await this.cluster.view()).members.every(member => member.command_level === level);
  }

  /** Restarts a server on a release, by default on the current build. */
  async restart(id: string, release?: Release): Promise<void> {
    await this.#stop(id);
    await this.#expectProgress(`${id} is down`);
    const { length } = this.cluster.output(id);
    const readDuringBuild = release ? undefined : this.#journal?.watchIndexBuild(id);
    this.cluster.startServer(id, [], release && buildRelease(release).main);
    // A server joins the cluster before it has started its APIs, but handles SIGTERM only after that.
    const lastMessage = this.hasExtensions ? 'serves the etcd API' : 'listens on';
    await until(
      `${id} to start`,
      () => this.cluster.output(id).includes(lastMessage, length),
      startTimeoutMs,
    );
    await this.cluster.waitForHealth('GREEN');
    await this.#waitForReplay(id);
    if (readDuringBuild) this.#indexBuild = this.#t.notThrowsAsync(readDuringBuild);
    await this.#expectProgress(`${id} is back`);
  }

  async restartGateway(release?: Release): Promise<void> {
    await this.#stop('client');
    this.cluster.startGateway(release && buildRelease(release).main);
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
      expected.keys += 6;
      expected.jobs += 11;
      if (!this.hasExtensions) return;
      await writeExtensions(this.cluster, round);
      expected.keys += 2;
      expected.jobs += 2;
      expected.notes += 1;
      if (this.#level < featureLevels.bullmq) return;
      await writeJobRules(this.cluster, round);
      await writeBullmq(this.cluster, round);
      expected.jobs += ruleJobIds.length + bullmqJobCount;
    });
  }

  /** Stops the clients, and checks that every server has every acknowledged write once. */
  async check(): Promise<void> {
    await this.#indexBuild;
    await this.#writers?.stop();
    for (const client of this.#clients) await client.stop();
    this.#t.log(`calls per client: ${this.#countCalls().join(', ')}`);
    await this.#journal?.check();
    await this.#writers?.check(this.#t, this.#journal?.endSeq, this.#journal?.trimmedSeqs);
    const { commit_index: index } = await this.cluster.view();
    const queries = this.cluster.ids.map(id => `consistency=local&server=${id}&minIndex=${index}`);
    const [first, ...others] = await Promise.all(queries.map(query => this.#readAll(query)));
    this.#t.deepEqual(
      {
        keys: first?.keys.length,
        jobs: first?.jobs.length,
        notes: first?.ledger?.notes.length ?? 0,
      },
      this.#expected,
    );
    for (const other of others) this.#t.deepEqual(other, first);
    for (const query of queries) await checkStoredKeys(new RecordingClient(this.cluster), query);
  }

  async #startLoad(release: Release): Promise<void> {
    await writeStoredKeys(this.#http);
    if (releases[release].featureLevel >= featureLevels.streamTrims) {
      await until('retention rules', () => this.hasLevel(releases[release].featureLevel));
      this.#journal = new StoredJournal(this.#t, this.cluster, this.#pace);
      await this.#journal.write();
    }
    await this.useRelease(release);
    this.#clients.push(...(this.#journal?.startClients() ?? []));
    this.#writers = new Writers(this.cluster, 2, this.#pace.pause);
    this.#startCounter(currentSdk, 'current-sdk');
    if (this.hasExtensions) this.#clients.push(startDeposits(this.#t, this.cluster, this.#pace));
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

  /** Up to 0.7.0, health is GREEN while a server replays its log, and a leader hands over to it. */
  async #waitForReplay(id: string): Promise<void> {
    const { commit_index: index } = await this.cluster.view();
    const read = `GET /v1/kv?consistency=local&server=${id}&minIndex=${index}&limit=1`;
    const hasReplayed = async () => (await this.#http.attempt(read)).status === 200;
    await until(`${id} to replay its log`, hasReplayed, startTimeoutMs);
  }

  async #stop(id: string): Promise<void> {
    await this.#indexBuild;
    this.cluster.signal(id, 'SIGTERM');
    this.#t.is(await this.cluster.waitForExit(id), 0, this.cluster.output(id));
  }

  async #readAll(query: string) {
    const { keys } = await this.#http.send<{ keys: Rows }>(`GET /v1/kv?${query}&limit=1000`);
    const { jobs } = await this.#http.send<{ jobs: Rows }>(`GET /v1/jobs?${query}&limit=1000`);
    const ledger = this.hasExtensions
      ? await this.#http.send<{ result: { notes: string[] } }>(`${readLedger}?${query}`)
      : undefined;
    return {
      ledger: ledger?.result,
      keys: keys
        .filter(({ key }) => !String(key).startsWith(storedPrefix))
        .map(({ key, value, version, lease }) => [key, value, version, lease]),
      jobs: jobs.map(({ id, state, attempt }) => [id, state, attempt]),
    };
  }
}
