import { Metadata } from '@grpc/grpc-js';
import test from 'ava';
import { ServerConnection } from '../../../src/client/connection/server-connection.ts';
import type { ClientToServerHandlers } from '../../../src/transport/generated/gossipraft/ClientToServer.ts';
import { startGrpcServer } from '../../../src/transport/grpc/grpc-server.ts';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';

const host = '127.0.0.1';
/** The HTTP/2 streams that a server at first allows on a connection. */
const concurrentStreamsMax = 1000;

test("a DescribeServer call still succeeds when the client's watches have reached the HTTP/2 concurrent stream limit", async t => {
  const [port = 0] = await freePorts(1);
  let watches = 0;
  const Watch: ClientToServerHandlers['Watch'] = call => {
    watches += 1;
    call.sendMetadata(new Metadata());
  };
  const DescribeServer: ClientToServerHandlers['DescribeServer'] = (_, callback) =>
    callback(null, { refused: { detail: 'it works' } });
  const service = { definition: ClientToServer.service, implementation: { Watch, DescribeServer } };
  const server = await startGrpcServer({ host, port }, [service]);
  t.teardown(() => server.close());
  const cluster = { clusterName: 'test', clusterId: '' };
  const connection = new ServerConnection({ id: 'n0', host, port }, () => cluster);
  t.teardown(() => connection.close());
  for (let count = 0; count < concurrentStreamsMax + 1; count += 1) {
    connection.watch('keys', Buffer.alloc(0), 0).on('error', () => undefined);
  }
  await until('the stream limit is reached', () => watches === concurrentStreamsMax);
  t.is((await connection.describe(10_000)).refused?.detail, 'it works');
});

test('a client can open more Work and Backup RPC streams than one HTTP/2 connection allows, and can still call DescribeServer', async t => {
  const [port = 0] = await freePorts(1);
  let streams = 0;
  const accept = (): void => {
    streams += 1;
  };
  const DescribeServer: ClientToServerHandlers['DescribeServer'] = (_, callback) =>
    callback(null, { refused: { detail: 'it works' } });
  const implementation = { Work: accept, Backup: accept, DescribeServer };
  const server = await startGrpcServer({ host, port }, [
    { definition: ClientToServer.service, implementation },
  ]);
  t.teardown(() => server.close());
  const cluster = { clusterName: 'test', clusterId: '' };
  const connection = new ServerConnection({ id: 'n0', host, port }, () => cluster);
  t.teardown(() => connection.close());
  for (let count = 0; count < concurrentStreamsMax + 2; count += 2) {
    connection.openWork().on('error', () => undefined);
    connection.backup().on('error', () => undefined);
  }
  await until('all streams are open', () => streams === concurrentStreamsMax + 2);
  t.is((await connection.describe(10_000)).refused?.detail, 'it works');
});
