import { Counter, Gauge, Registry } from '@prometheus-io/client';
import { latencyBoundsMs } from '../../common/types.ts';
import {
  RemoteHistogram,
  registerProcessMetrics,
} from '../../gateway/http/metrics/metric-types.ts';
import { getKeysState } from '../../machines/etcd/state.ts';
import { firstUserKey } from '../../machines/kv/reserved.ts';
import { oldestRevision } from '../../machines/kv/state.ts';
import { collectMemoryMetrics, findMetric } from '../../machines/runtime/metrics.ts';
import { toEtcdId } from '../core/ids.ts';
import { etcdVersions } from '../services/maintenance.ts';
import { methodsByGrpcPath } from '../services/methods.ts';
import type { GrpcPort } from './grpc.ts';
import type { Probes } from './probes.ts';

type Sample = readonly [labels: Readonly<Record<string, string>>, value: number];
/** Some of etcd's gauges end in `_total`, so the name does not imply the type. */
type Family = readonly [
  type: 'gauge' | 'counter',
  name: string,
  help: string,
  samples: number | readonly Sample[],
];

/** The names that gRPC for Go gives the status codes, by number. */
const codeNames = [
  ...['OK', 'Canceled', 'Unknown', 'InvalidArgument', 'DeadlineExceeded', 'NotFound'],
  ...['AlreadyExists', 'PermissionDenied', 'ResourceExhausted', 'FailedPrecondition', 'Aborted'],
  ...['OutOfRange', 'Unimplemented', 'Internal', 'Unavailable', 'DataLoss', 'Unauthenticated'],
];

/** One member's Prometheus metrics under etcd's names, for those that have a meaning here. */
export class EtcdMetrics {
  readonly contentType = Registry.PROMETHEUS_CONTENT_TYPE;
  readonly #port: GrpcPort;
  readonly #probes: Probes;
  /** Created by the first scrape, because its timers would wake a server that nobody scrapes. */
  #processRegistry: Registry | undefined;

  constructor(port: GrpcPort, probes: Probes) {
    this.#port = port;
    this.#probes = probes;
  }

  text(): Promise<string> {
    if (this.#processRegistry === undefined) {
      this.#processRegistry = new Registry();
      registerProcessMetrics(this.#processRegistry);
    }
    const registry = Registry.merge([this.#processRegistry]);
    for (const family of [
      ...listServerFamilies(this.#port),
      ...listStoreFamilies(this.#port),
      ...listCallFamilies(this.#port),
      ...listProbeFamilies(this.#probes),
    ]) {
      register(registry, family);
    }
    const { counts, sumMs } = this.#port.api.member.context.telemetry.diskSync;
    const name = 'etcd_disk_wal_fsync_duration_seconds';
    new RemoteHistogram(
      registry,
      { name, help: 'Time to write and sync a batch of the log', labelNames: [] },
      latencyBoundsMs.map(ms => ms / 1000),
    ).add({}, counts, sumMs / 1000);
    return registry.metrics();
  }
}

function register(registry: Registry, [type, name, help, value]: Family): void {
  const samples: readonly Sample[] = typeof value === 'number' ? [[{}, value]] : value;
  const labelNames = Object.keys(samples[0]?.[0] ?? {});
  // The library would report 0 for a metric without labels.
  if (samples.length === 0) return;
  const options = { name, help, labelNames, registers: [registry] };
  const metric = type === 'counter' ? new Counter(options) : new Gauge(options);
  for (const [labels, amount] of samples) metric.inc(labels, amount);
}

function listServerFamilies({ api: { member } }: GrpcPort): Family[] {
  const { host, nodeId, telemetry, cluster } = member.context;
  const { role, commit, appliedIndex, config } = host.view();
  const isLearner = config?.members.find(({ id }) => id === nodeId)?.isVoter === false;
  const id = toEtcdId(cluster().clusterId ?? '', nodeId).toString(16);
  const { etcdserver, etcdcluster } = etcdVersions;
  const clusterVersion = etcdcluster.replace(/\.\d+$/, '');
  return [
    ['gauge', 'etcd_server_id', 'The member ID, in hexadecimal', [[{ server_id: id }, 1]]],
    ['gauge', 'etcd_server_version', 'The etcd version', [[{ server_version: etcdserver }, 1]]],
    [
      'gauge',
      'etcd_cluster_version',
      'The API version',
      [[{ cluster_version: clusterVersion }, 1]],
    ],
    ['gauge', 'etcd_server_has_leader', '1 if a leader is known', Number(member.hasLeader)],
    ['gauge', 'etcd_server_is_leader', '1 if this member leads', Number(role === 'leader')],
    ['gauge', 'etcd_server_is_learner', '1 if this member does not vote', Number(isLearner)],
    ['counter', 'etcd_server_leader_changes_seen_total', 'Leaders seen', telemetry.leaderCount],
    ['gauge', 'etcd_server_proposals_committed_total', 'The commit index', commit.index],
    ['gauge', 'etcd_server_proposals_applied_total', 'The applied index', appliedIndex],
  ];
}

function listStoreFamilies({ api: { member, watcherCount } }: GrpcPort): Family[] {
  const state = getKeysState(member.states);
  const bytes = state.liveBytes + state.history.bytes;
  const memory = collectMemoryMetrics(member.context.applyLoop.state);
  const quotaBytes = findMetric(memory, 'memory', 'quotaBytes');
  const debugging = 'etcd_debugging_mvcc';
  return [
    ['gauge', 'etcd_mvcc_db_total_size_in_bytes', 'Memory of the keys and their history', bytes],
    ['gauge', 'etcd_mvcc_db_total_size_in_use_in_bytes', 'The same as the total size', bytes],
    ['gauge', 'etcd_server_quota_backend_bytes', 'The memory quota', quotaBytes || []],
    ['gauge', `${debugging}_keys_total`, 'Keys', state.keys.count(firstUserKey)],
    ['gauge', `${debugging}_current_revision`, 'The newest revision', member.revision],
    ['gauge', `${debugging}_compact_revision`, 'The start of the history', oldestRevision(state)],
    ['gauge', `${debugging}_watcher_total`, 'Watchers on this port', watcherCount],
  ];
}

function listCallFamilies({ calls }: GrpcPort): Family[] {
  const started: Sample[] = [];
  const handled: Sample[] = [];
  for (const [path, method] of methodsByGrpcPath) {
    const [, grpc_service = '', grpc_method = ''] = path.split('/');
    const streamType = method.hasRequestStream ? 'bidi_stream' : 'server_stream';
    const grpc_type = method.hasResponseStream ? streamType : 'unary';
    const labels = { grpc_method, grpc_service, grpc_type };
    const counts = calls.byPath.get(path);
    started.push([labels, counts?.started ?? 0]);
    for (const [code, count] of new Map([[0, 0], ...(counts?.handled ?? [])])) {
      handled.push([{ grpc_code: codeNames[code] ?? 'Unknown', ...labels }, count]);
    }
  }
  return [
    ['counter', 'grpc_server_started_total', 'gRPC calls started', started],
    ['counter', 'grpc_server_handled_total', 'gRPC calls ended, by status', handled],
  ];
}

function listProbeFamilies({ healthCounts, checkResults }: Probes): Family[] {
  const results = [...checkResults.values()];
  const latest = results.map(({ type, name, isPassing }): Sample => [{ name, type }, +isPassing]);
  const totals = results.flatMap(({ type, name, success, error }): Sample[] => [
    [{ name, status: 'success', type }, success],
    [{ name, status: 'error', type }, error],
  ]);
  return [
    ['counter', 'etcd_server_health_success', 'Passed requests for /health', healthCounts.true],
    ['counter', 'etcd_server_health_failures', 'Failed requests for /health', healthCounts.false],
    ['gauge', 'etcd_server_healthcheck', '1 if the check passed when it last ran', latest],
    ['counter', 'etcd_server_healthchecks_total', 'Runs of each check, by result', totals],
  ];
}
