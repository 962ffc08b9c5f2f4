import { Counter, Gauge, Registry } from '@prometheus-io/client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import type { Health } from '../../../client/cluster/health.ts';
import type { MemberView } from '../../../client/cluster/member-view.ts';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import type { JobClaims } from '../../../client/jobs/claims.ts';
import type { LockWaiters } from '../../../client/kv/lock-waiters.ts';
import type { Steps } from '../../../common/steps.ts';
import type { WatchHub } from '../../watch/watch-hub.ts';
import type { ConcurrencyLimiter } from '../guards/concurrency-limiter.ts';
import type { SlowRequestLog } from '../slow-requests.ts';
import { BackupMetrics } from './backup-metrics.ts';
import { CertificateMetrics } from './certificate-metrics.ts';
import { ConditionMetrics } from './condition-metrics.ts';
import { ConsumerMetrics } from './consumer-metrics.ts';
import { DenialMetrics } from './denial-metrics.ts';
import { DiskMetrics } from './disk-metrics.ts';
import { formatMetrics } from './format-metrics.ts';
import { JobMetrics } from './job-metrics.ts';
import { LatencyMetrics } from './latency-metrics.ts';
import { MemoryMetrics } from './memory-metrics.ts';
import { registerProcessMetrics } from './metric-types.ts';
import { RequestMetrics } from './request-metrics.ts';
import { RetentionMetrics } from './retention-metrics.ts';
import { ServiceMetrics } from './service-metrics.ts';

const healthValues: Readonly<Record<Health, number>> = { GREEN: 2, YELLOW: 1, RED: 0 };

type MetricSources = {
  readonly client: ClusterClient;
  readonly watches: WatchHub;
  readonly lockWaiters: LockWaiters;
  readonly claims: JobClaims;
  readonly limiter: ConcurrencyLimiter;
  readonly slowRequests: SlowRequestLog;
};

/** Prometheus metrics for the gateway and for its view of the cluster. */
export class GatewayMetrics {
  readonly #registry = new Registry();
  readonly requests = new RequestMetrics(this.#registry);
  readonly #healthGauge: Gauge<string>;
  readonly #faultTolerance: Gauge<string>;
  readonly #termGauge: Gauge<string>;
  readonly #serverUp: Gauge<string>;
  readonly #isLeaderGauge: Gauge<string>;
  readonly #indexGauge: Gauge<string>;
  readonly #leaseGauge: Gauge<string>;
  readonly #electionTimeoutGauge: Gauge<string>;
  readonly #readCounter: Counter<string>;
  readonly #readIndexRoundCounter: Counter<string>;
  readonly #peerMessageCounter: Counter<string>;
  readonly #logSyncCounter: Counter<string>;
  readonly #machineStats: Gauge<string>;
  /** The metrics that have a `server` label. */
  readonly #perServerMetrics: (Gauge<string> | Counter<string>)[] = [];
  readonly #jobMetrics: JobMetrics;
  readonly services: ServiceMetrics;
  readonly #conditionMetrics = new ConditionMetrics(this.#registry);
  readonly #backupMetrics = new BackupMetrics(this.#registry);
  readonly retention = new RetentionMetrics(this.#registry);
  readonly consumers = new ConsumerMetrics(this.#registry);
  readonly #diskMetrics = new DiskMetrics(this.#registry);
  readonly certificates = new CertificateMetrics(this.#registry);
  readonly #denialMetrics = new DenialMetrics(this.#registry);
  readonly #memoryMetrics = new MemoryMetrics(this.#registry);
  readonly #latencyMetrics = new LatencyMetrics(this.#registry);
  readonly #idempotencyGauges: Readonly<Record<'keys' | 'bytes' | 'window', Gauge<string>>>;
  readonly #pageCacheReads = this.#createCounter(
    'server_page_cache_reads_total',
    'Journal pages that the cache held (hit), or could have held (miss)',
    ['server', 'result'],
  );
  readonly #injectedFaults = this.#createCounter(
    'server_troubled_messages_total',
    'Messages dropped or delayed by fault injection',
    ['server', 'how'],
  );

  constructor(sources: MetricSources) {
    const registers = [this.#registry];
    registerProcessMetrics(this.#registry);
    const gauge = (name: string, help: string, labelNames: string[] = []): Gauge<string> => {
      const metric = new Gauge({ name: `gossip_raft_${name}`, help, labelNames, registers });
      if (labelNames.includes('server')) this.#perServerMetrics.push(metric);
      return metric;
    };
    this.#healthGauge = gauge('health', 'Cluster health: 2 green, 1 yellow, 0 red');
    this.#faultTolerance = gauge(
      'survives',
      'Number of additional voter failures the cluster tolerates',
    );
    this.#termGauge = gauge('term', 'Highest term reported by any server');
    this.#serverUp = gauge('server_up', '1 if the server is reachable', ['server']);
    this.#isLeaderGauge = gauge('server_leads', '1 if the server is the leader', ['server']);
    this.#indexGauge = gauge('server_index', 'Log indexes of the server', ['server', 'kind']);
    this.#leaseGauge = gauge('server_lease_remaining_seconds', 'Time left on the leader lease', [
      'server',
    ]);
    this.#electionTimeoutGauge = gauge(
      'server_election_timeout_seconds',
      'Election timeout in effect; it grows while servers are slow',
      ['server'],
    );
    this.#readCounter = this.#createCounter(
      'server_reads_total',
      'Reads since the server started, by consistency level',
      ['server', 'kind'],
    );
    this.#readIndexRoundCounter = this.#createCounter(
      'server_read_rounds_total',
      'Heartbeat rounds sent only to confirm reads (ReadIndex); lease reads need none',
      ['server'],
    );
    this.#peerMessageCounter = this.#createCounter(
      'server_messages_total',
      'Messages sent to peers',
      ['server', 'kind'],
    );
    this.#logSyncCounter = this.#createCounter(
      'server_log_syncs_total',
      'Log batches synced to disk',
      ['server'],
    );
    this.#machineStats = gauge(
      'server_machine',
      "State machine statistics at the server's applied index",
      ['server', 'machine', 'figure'],
    );
    this.#jobMetrics = new JobMetrics(this.#registry);
    this.services = new ServiceMetrics(this.#registry);
    this.#idempotencyGauges = {
      keys: gauge('server_idempotency_keys', 'Idempotency keys retained', ['server']),
      bytes: gauge('server_idempotency_bytes', 'Size of the idempotency records', ['server']),
      window: gauge(
        'server_idempotency_window_seconds',
        'Time span covered by the idempotency records',
        ['server'],
      ),
    };
    this.#registerGatewayMetrics(sources);
  }

  /** Creates a counter that mirrors a server's count: each scrape resets and increments it. */
  #createCounter(name: string, help: string, labelNames: string[]): Counter<string> {
    const registers = [this.#registry];
    const counter = new Counter({ name: `gossip_raft_${name}`, help, labelNames, registers });
    this.#perServerMetrics.push(counter);
    return counter;
  }

  /** Registers the gateway's own metrics, which are read at each scrape. */
  #registerGatewayMetrics(sources: MetricSources): void {
    const { client, watches, lockWaiters, claims, limiter, slowRequests } = sources;
    const register = (name: string, help: string, read: () => number): void => {
      this.#registry.registerMetric(createScrapedMetric(`gossip_raft_${name}`, help, read));
    };
    const pendingBytesHelp = 'Bytes of writes awaiting commit at this gateway';
    register('pending_bytes', pendingBytesHelp, () => client.pendingBytes);
    register('commands_sent_total', 'Writes sent to leaders', () => client.sent.commands);
    register('command_messages_total', 'Write batches sent to leaders', () => client.sent.messages);
    register('writes_at_once_max', 'Current limit on concurrent writes', () => limiter.limit);
    register('writes_refused_total', 'Writes rejected due to overload', () => limiter.refusedCount);
    register(
      'slow_requests_total',
      'Requests slower than limits.slowRequestMs',
      () => slowRequests.count,
    );
    register('watches', 'Upstream watches open from this gateway', () => watches.upstreamCount);
    register(
      'lock_waiters',
      'Requests waiting for a lock at this gateway',
      () => lockWaiters.waiterCount,
    );
    register('job_waiters', 'Requests waiting for jobs at this gateway', () => claims.waitingCount);
  }

  /** The registered metrics, from which the reference page is generated. */
  get definitions(): { name: string; help: string; type: unknown; labelNames?: string[] }[] {
    return this.#registry.getMetricsAsArray();
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  text(): Promise<string> {
    this.requests.publish();
    return formatMetrics(this.#registry);
  }

  *observeCluster(view: ClusterView): Steps<void> {
    const { health, survives, term, leader, members } = view;
    yield* this.#jobMetrics.observe(view);
    this.#conditionMetrics.observe(view);
    this.#backupMetrics.observe(members);
    this.#diskMetrics.observe(members);
    this.certificates.observe(view);
    this.#denialMetrics.observe(members);
    this.#memoryMetrics.observe(members);
    this.#latencyMetrics.observe(members);
    this.#faultTolerance.set(survives);
    this.#healthGauge.set(healthValues[health]);
    this.#termGauge.set(term);
    // Reset to drop the series of removed members.
    for (const gauge of this.#perServerMetrics) gauge.reset();
    for (const { id: server, reachable, fact, counters, figures, ...member } of members) {
      this.#serverUp.set({ server }, reachable ? 1 : 0);
      this.#isLeaderGauge.set({ server }, server === leader ? 1 : 0);
      this.#leaseGauge.set({ server }, member.leaseRemainingMs / 1000);
      if (member.electionTimeoutMs !== undefined)
        this.#electionTimeoutGauge.set({ server }, member.electionTimeoutMs / 1000);
      for (const { machine, name, value } of figures) {
        this.#machineStats.set({ server, machine, figure: toSnakeCase(name) }, value);
      }
      if (counters !== undefined) this.#observeServerCounters(server, counters);
      if (fact === undefined) continue;
      this.#indexGauge.set({ server, kind: 'last' }, fact.last.index);
      this.#indexGauge.set({ server, kind: 'durable' }, fact.durable.index);
      this.#indexGauge.set({ server, kind: 'commit' }, fact.commit.index);
      this.#indexGauge.set({ server, kind: 'applied' }, fact.applied);
    }
  }

  #observeServerCounters(server: string, counters: NonNullable<MemberView['counters']>): void {
    this.#readCounter.inc({ server, kind: 'lease' }, counters.leaseReads);
    this.#readCounter.inc({ server, kind: 'quorum' }, counters.quorumReads);
    this.#readCounter.inc({ server, kind: 'bounded' }, counters.boundedReads);
    this.#readCounter.inc({ server, kind: 'local' }, counters.localReads);
    this.#readCounter.inc({ server, kind: 'refused' }, counters.refusedReads);
    this.#readIndexRoundCounter.inc({ server }, counters.readRounds);
    this.#logSyncCounter.inc({ server }, counters.logSyncs);
    this.#pageCacheReads.inc({ server, result: 'hit' }, counters.pageCacheHits ?? 0);
    this.#pageCacheReads.inc({ server, result: 'miss' }, counters.pageCacheMisses ?? 0);
    for (const [kind, count] of Object.entries(counters.messagesByKind)) {
      this.#peerMessageCounter.inc({ server, kind }, count);
    }
    this.#injectedFaults.inc({ server, how: 'dropped' }, counters.messagesDropped);
    this.#injectedFaults.inc({ server, how: 'delayed' }, counters.messagesDelayed);
    const { keys, bytes, window } = this.#idempotencyGauges;
    keys.set({ server }, counters.idempotencyKeys);
    bytes.set({ server }, counters.idempotencyBytes);
    window.set({ server }, counters.idempotencyWindowMs / 1000);
  }
}

/** Creates a metric that is read at each scrape: a counter if its name ends in `_total`. */
function createScrapedMetric(
  name: string,
  help: string,
  read: () => number,
): Gauge<string> | Counter<string> {
  const collect = (): void => {
    metric.reset();
    metric.inc(read());
  };
  const options = { name, help, registers: [], collect };
  const metric = name.endsWith('_total') ? new Counter(options) : new Gauge(options);
  return metric;
}

const toSnakeCase = (name: string): string =>
  name.replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`);
