import { Metadata, type ServerDuplexStream } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import type { NodeId } from '../../../src/consensus/state/types.ts';
import { startGrpcServer } from '../../../src/transport/grpc/grpc-server.ts';
import { ServerToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { PeerLink } from '../../../src/transport/peer/peer-link.ts';
import { clusterId, nodeId } from '../../consensus/fixtures.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';

const host = '127.0.0.1';

/** Starts a server that accepts every stream and never replies. */
async function silentServer(t: ExecutionContext) {
  const [port = 0] = await freePorts(1);
  const open = new Set<unknown>();
  const accept = (call: ServerDuplexStream<never, never>): void => {
    call.sendMetadata(new Metadata());
    open.add(call);
    for (const event of ['cancelled', 'error'] as const) call.on(event, () => open.delete(call));
    call.resume();
  };
  const implementation = {
    Heartbeat: accept,
    PullEntries: accept,
    UpdatePosition: accept,
  } as never;
  const service = { definition: ServerToServer.service, implementation };
  const server = await startGrpcServer({ host, port }, [service]);
  t.teardown(() => server.close());
  return { server, open, address: { id: nodeId('n1'), host, port } };
}

function linkTo(
  t: ExecutionContext,
  address: { readonly id: NodeId; readonly host: string; readonly port: number },
  silenceMs: number,
): { readonly link: PeerLink; readonly connections: () => number } {
  let connections = 0;
  const listener = {
    received: () => undefined,
    connected: () => {
      connections += 1;
    },
    disconnected: () => undefined,
    connectionRefused: () => undefined,
    foreign: () => undefined,
    refused: () => undefined,
  };
  const admission = {
    cluster: () => ({ clusterId, clusterName: 'test' }),
    self: nodeId('n0'),
    isMember: () => true,
  };
  const link = new PeerLink(address, admission, listener, { silenceMs, idleMs: silenceMs });
  link.connect();
  t.teardown(() => link.close());
  return { link, connections: () => connections };
}

test('PeerLink reconnects to a peer’s new address first after that address has changed', async t => {
  const [oldServer, newServer] = [await silentServer(t), await silentServer(t)];
  // With this long timeout, the link would hang if it tried the old address first.
  const { link, connections } = linkTo(t, oldServer.address, 3_600_000);
  await until('the link is connected', () => connections() === 1);
  link.moveTo(newServer.address);
  await oldServer.server.close();
  await until('the link is connected to the new address', () => connections() === 2);
  t.true(newServer.open.size > 0);
});

test('PeerLink connects directly to its peer even when the http_proxy environment variable is set', async t => {
  const { address } = await silentServer(t);
  process.env['http_proxy'] = 'http://127.0.0.1:9';
  t.teardown(() => {
    delete process.env['http_proxy'];
  });
  const { connections } = linkTo(t, address, 3_600_000);
  await until('the link is connected', () => connections() === 1);
  t.pass();
});
