import assert from 'node:assert/strict';
import { abandonHttp2 } from '../fixtures/abandon-http2.ts';
import { fetchWithCa } from '../fixtures/test-security.ts';
import { until } from '../fixtures/until.ts';
import { outcome } from './etcd-client.ts';
import type { EtcdCase, EtcdServers } from './etcd-servers.ts';

const describe = async (response: Response): Promise<string> =>
  `${response.status} ${await response.text()}`;

const get = async ({ ports: [port] }: EtcdServers, path: string, method = 'GET') =>
  describe(await fetch(`http://127.0.0.1:${port}${path}`, { method }));

async function getSecurely(servers: EtcdServers, index: number, path: string, token?: string) {
  const url = `https://127.0.0.1:${servers.ports[index]}${path}`;
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return describe(await fetchWithCa(url, servers.cluster.security.ca, { headers }));
}

/** Returns the value of a series, or NaN if it is absent. */
const findValue = (metrics: string, series: string): number =>
  Number(
    metrics
      .split('\n')
      .find(line => line.startsWith(`${series} `))
      ?.slice(series.length),
  );

/** Cases for one server without security. */
export const monitoringCases: readonly EtcdCase[] = [
  {
    title: 'a connection whose client has ended without GOAWAY is closed',
    run: async ({ ports: [port = 0] }) => assert.ok(await abandonHttp2(port)),
  },
  {
    title: '/livez and /readyz have etcd’s checks, sub-paths and parameters',
    run: async servers => {
      const expected = {
        '/livez': '200 ok\n',
        '/livez?verbose': '200 [+]serializable_read ok\nok\n',
        '/livez/serializable_read': '200 ok\n',
        '/readyz': '200 ok\n',
        '/readyz?verbose=false&exclude=serializable_read&exclude=linearizable_read&exclude=other':
          '200 [+]data_corruption ok\n[+]non_learner ok\nok\n',
        '/readyz/linearizable_read?verbose&exclude=linearizable_read':
          '200 [+]linearizable_read ok\nok\n',
        '/health?serializable=true&exclude=NOSPACE': '200 {"health":"true","reason":""}',
      };
      for (const [path, response] of Object.entries(expected))
        assert.equal(await get(servers, path), response, path);
      for (const path of ['/livez/linearizable_read', '/readyz/', '/readyz/constructor'])
        assert.match(await get(servers, path), /^404 /, path);
      assert.equal(await get(servers, '/readyz', 'POST'), '405 Method Not Allowed\n');
    },
  },
  {
    title: '/metrics reports the store, the calls and the probes under etcd’s names',
    run: async servers => {
      const before = await get(servers, '/metrics');
      const { header } = await servers.client.put('measured');
      await outcome(servers.client.put(''));
      await get(servers, '/health');
      await get(servers, '/livez');
      const put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"';
      const growth = {
        etcd_debugging_mvcc_keys_total: 1,
        etcd_server_health_success: 1,
        'etcd_server_healthchecks_total{name="serializable_read",status="success",type="livez"}': 1,
        [`grpc_server_started_total{${put}}`]: 2,
        [`grpc_server_handled_total{grpc_code="OK",${put}}`]: 1,
        [`grpc_server_handled_total{grpc_code="InvalidArgument",${put}}`]: 1,
      };
      const after = await get(servers, '/metrics');
      for (const [series, amount] of Object.entries(growth))
        assert.equal(findValue(after, series) - (findValue(before, series) || 0), amount, series);
      const id = BigInt(header.member_id).toString(16);
      for (const series of [
        'etcd_server_has_leader',
        'etcd_server_is_leader',
        'etcd_server_version{server_version="3.5.30"}',
        `etcd_server_id{server_id="${id}"}`,
      ]) {
        assert.equal(findValue(after, series), 1, series);
      }
      for (const series of [
        'etcd_server_leader_changes_seen_total',
        'etcd_server_quota_backend_bytes',
        'etcd_mvcc_db_total_size_in_bytes',
        'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}',
        'process_resident_memory_bytes',
      ]) {
        assert.ok(findValue(after, series) > 0, series);
      }
      const types = { Lock: 'unary', Observe: 'server_stream', Watch: 'bidi_stream' };
      for (const [method, type] of Object.entries(types))
        assert.match(after, new RegExp(`grpc_method="${method}",[^,]+,grpc_type="${type}"`));
      assert.ok(findValue(after, 'etcd_debugging_mvcc_current_revision') >= header.revision);
    },
  },
];

/** Cases for a secured cluster whose links can be cut. */
export const securedMonitoringCases: readonly EtcdCase[] = [
  {
    title: '/metrics of a secured member needs credentials',
    run: async servers => {
      const { adminToken } = servers.cluster.security;
      assert.match(await getSecurely(servers, 0, '/metrics'), /^400 .*user name is empty/);
      assert.match(await getSecurely(servers, 0, '/metrics', 'wrong'), /^401 /);
      assert.match(await getSecurely(servers, 0, '/metrics', adminToken), /^200 # HELP/);
    },
  },
  {
    title: 'a member without a leader is live but not ready',
    run: async servers => {
      const { cluster } = servers;
      const { follower } = await servers.roles();
      const probe = (path: string) => getSecurely(servers, follower, path);
      const name = cluster.ids[follower] as string;
      const others = cluster.ids.filter(id => id !== name);
      for (const other of others) cluster.partition(name, other);
      const unhealthy = '503 {"health":"false","reason":"RAFT NO LEADER"}';
      await until('the loss of the leader', async () => (await probe('/health')) === unhealthy);
      assert.equal(await probe('/health?serializable=true'), '200 {"health":"true","reason":""}');
      assert.equal(await probe('/livez'), '200 ok\n');
      assert.match(await probe('/readyz'), /^503 .*\[-\]linearizable_read failed: .*no leader\n/s);
      assert.equal(await probe('/readyz?exclude=linearizable_read'), '200 ok\n');
      const metrics = await getSecurely(servers, follower, '/metrics', cluster.security.adminToken);
      assert.equal(findValue(metrics, 'etcd_server_has_leader'), 0);
      for (const other of others) cluster.heal(name, other);
      await until('readiness', async () => (await probe('/readyz')) === '200 ok\n');
    },
  },
];
