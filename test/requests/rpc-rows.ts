import { encode } from '../../src/common/codec/codec.ts';
import { claimRequestCodec } from '../../src/machines/jobs/operations/worker-operations.ts';
import {
  encodeFilter,
  encodeQuery,
  filterCodec,
  queryCodec,
} from '../../src/machines/runtime/query.ts';
import { fill } from './fill.ts';
import {
  constant,
  consumes,
  coveredBy,
  each,
  isEndless,
  load,
  type Row,
  reconfigures,
  serversOnly,
} from './row.ts';
import { dayMs, prefixRange } from './scenes.ts';
import { times } from './times.ts';

/** The messages of one call. */
export type Messages = readonly object[];

const rangeQuery = (outline: object) => ({
  name: 'keys.range',
  fields: encodeQuery('keys.range', fill(queryCodec('keys.range'), outline) as never),
});
const historyFilter = { ...prefixRange('history'), puts: true, deletes: true, withPrevious: true };

/** The RPCs that a server's own port offers to clients. */
export const rpcRows: Readonly<Record<string, Row<Messages>>> = {
  ...each('Authorize, RecordBackup, ListMissingEntries', constant),
  ...each('TransferLeadership, ChangeMembers', reconfigures),
  ...each('PrepareSnapshot, TakeSnapshot', coveredBy('http POST /v1/snapshots')),
  // The campaign sends every operation and condition with these two.
  ...each('PutEntries, AckEntries', coveredBy('operation journal.append')),
  CheckArchive: load('streams', [{ verified: { firstSeq: 1, lastSeq: 2 ** 52 } }]),
  SupplyEntries: { exemption: 'it stores only entries that damage has destroyed on every server' },
  RecordTokenUse: serversOnly,
  ListRevocations: serversOnly,
  // It passes on the bytes of other calls without decoding them.
  Relay: constant,
  OpenSession: load('empty', [{ nonce: 'nonce' }]),
  Query: load('values', [
    rangeQuery({ ...prefixRange('values'), limit: 10_000, withValues: true }),
  ]),
  Queries: load(
    'keys',
    () => {
      const query = rangeQuery({ ...prefixRange('keys'), limit: 32, withValues: true });
      return [{ queries: times(1000, id => ({ id, leftMs: 2000, query })) }];
    },
    isEndless,
  ),
  Watch: load(
    'history',
    ({ history }) => {
      const filter = encodeFilter('keys', fill(filterCodec('keys'), historyFilter) as never);
      return [{ machine: 'keys', filter, after: history.keys }];
    },
    isEndless,
  ),
  Work: load(
    'readyJobs',
    times(10, index => {
      const claim = { id: `work-${index}`, worker: 'w', queues: ['ready'], max: 1000 };
      return { want: encode(claimRequestCodec, { ...claim, leaseMs: dayMs }) };
    }),
    { ...consumes, ...isEndless },
  ),
  Backup: load('empty', [{}], isEndless),
  BackupLog: load('largeValue', [{ after: 0 }]),
  DescribeServer: load('queues', [{ wantsQueues: true, wantsDiagnostics: true }]),
  ServeClient: load('largeValue', [{ Request: 'GET large' }]),
};

const bytes = (text: string): Buffer => Buffer.from(text);
const etcdRange = (name: string) => ({ key: bytes(`${name}/`), range_end: bytes(`${name}0`) });
const sortedByValue = { ...etcdRange('keys'), sort_order: 1, sort_target: 4 };
const election = { name: bytes('keys') };

export const etcdRows: Readonly<Record<string, Row<Messages>>> = {
  'KV/Range': load('keys', [sortedByValue]),
  'KV/Put': load('empty', [{ key: bytes('new/0'), value: Buffer.alloc(1_500_000), prev_kv: true }]),
  'KV/DeleteRange': load('keys', [{ ...etcdRange('keys'), prev_kv: true }], consumes),
  'KV/Txn': load(
    'empty',
    () => {
      const put = (key: string) => ({ request_put: { key: bytes(key), prev_kv: true } });
      const success = times(76, outer => ({
        request_txn: { success: times(50, inner => put(`new/${outer}/${inner}`)) },
      }));
      return [{ success }];
    },
    consumes,
  ),
  'KV/Compact': coveredBy('operation keys.compact'),
  'Watch/Watch': load(
    'history',
    ({ history }) =>
      times(100, () => ({
        create_request: {
          ...etcdRange('history'),
          start_revision: history.keys + 1,
          prev_kv: true,
        },
      })),
    isEndless,
  ),
  'Lease/LeaseGrant': load('empty', [{ TTL: 2 }]),
  'Lease/LeaseRevoke': coveredBy('operation leases.revoke'),
  'Lease/LeaseKeepAlive': load(
    'leases',
    ({ leases }) => leases.slice(0, 1000).map(lease => ({ ID: lease })),
    isEndless,
  ),
  'Lease/LeaseTimeToLive': load('keys', ({ keysLease }) => [{ ID: keysLease, keys: true }]),
  'Lease/LeaseLeases': load('leases', [{}]),
  ...each(
    `Cluster/MemberList, Maintenance/Status, Maintenance/Alarm, Maintenance/Defragment,
    Auth/AuthEnable, Auth/AuthDisable, Auth/AuthStatus, Lock/Unlock, Election/Proclaim,
    Election/Resign`,
    constant,
  ),
  'Maintenance/HashKV': load('keys', [{}]),
  'Maintenance/Hash': coveredBy('etcd Maintenance/HashKV'),
  'Maintenance/MoveLeader': reconfigures,
  'Auth/Authenticate': load('accounts', [{ name: 'user-0', password: 'forgotten' }], {
    refusal: 'authentication failed',
  }),
  'Auth/UserChangePassword': load('accounts', [{ name: 'user-1', password: 'x'.repeat(512) }]),
  'Auth/UserAdd': coveredBy('etcd Auth/UserChangePassword'),
  'Auth/UserList': load('accounts', [{}]),
  'Auth/UserGet': load('accounts', [{ name: 'user-0' }]),
  'Auth/RoleList': load('accounts', [{}]),
  'Auth/RoleGet': load('accounts', [{ role: 'role-0' }]),
  ...each(
    `Auth/UserDelete, Auth/UserGrantRole, Auth/UserRevokeRole, Auth/RoleAdd, Auth/RoleDelete,
    Auth/RoleGrantPermission, Auth/RoleRevokePermission`,
    coveredBy('operation auth.putRole'),
  ),
  // Every key of the scene counts as a candidate.
  'Election/Leader': load('keys', [election]),
  'Election/Observe': load('keys', [election], isEndless),
  'Lock/Lock': load('keys', ({ keysLease }) => [{ ...election, lease: keysLease }], {
    ...consumes,
    deadlineMs: 1500,
    refusal: 'context deadline exceeded',
  }),
  'Election/Campaign': coveredBy('etcd Lock/Lock'),
};
