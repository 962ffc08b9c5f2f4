import test from 'ava';
import { methodsByGrpcPath } from '../../src/etcd/services/methods.ts';
import { routes } from '../../src/gateway/app.ts';
import { ClientToServer, Raft } from '../../src/transport/grpc/proto-definitions.ts';
import { allRows, requestTable, sentLoads } from './table.ts';

/* The compiler checks the rows of operations, conditions and queries. */

const sort = (names: readonly string[]): string[] => names.toSorted((a, b) => (a < b ? -1 : 1));
const listNames = (rows: object): string[] => sort(Object.keys(rows));

test('the request table has one row for each HTTP route', t => {
  const names = routes.map(({ method, path }) => `${method.toUpperCase()} ${path}`);
  t.deepEqual(listNames(requestTable.http), sort(names));
});

test('the request table has one row for each RPC that clients can call', t => {
  t.deepEqual(
    listNames(requestTable.grpc),
    listNames({ ...ClientToServer.service, ...Raft.service }),
  );
});

test('the request table has one row for each etcd method', t => {
  const names = [...methodsByGrpcPath.keys()].map(path => path.replace(/^.*\./, ''));
  t.deepEqual(listNames(requestTable.etcd), sort(names));
});

test('a row that relies on another one names a row that the campaign sends', t => {
  const sent = new Set(sentLoads.map(({ title }) => title));
  const dangling = allRows.filter(
    ({ coveredBy }) => coveredBy !== undefined && !sent.has(coveredBy),
  );
  t.deepEqual(dangling, []);
});
