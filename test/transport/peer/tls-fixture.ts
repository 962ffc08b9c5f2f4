import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { credentials, type StatusObject } from '@grpc/grpc-js';
import type { SecurityMode } from '../../../src/config/security-settings.ts';
import { noPosition } from '../../../src/consensus/state/position.ts';
import type { DirectoryId, Envelope, Message, Term } from '../../../src/consensus/state/types.ts';
import type { KeyPair } from '../../../src/security/certificates.ts';
import { clientTlsOptions } from '../../../src/security/client-tls.ts';
import { CredentialStore } from '../../../src/security/credential-store.ts';
import { channelOptions } from '../../../src/transport/grpc/channel-options.ts';
import { startGrpcServer } from '../../../src/transport/grpc/grpc-server.ts';
import { ServerToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { createGrpcTransport } from '../../../src/transport/peer/grpc-transport.ts';
import { writeEnvelope } from '../../../src/transport/wire/gossip.ts';
import { clusterId, nodeId } from '../../consensus/fixtures.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestSecurity } from '../../fixtures/test-security.ts';

const host = '127.0.0.1';
const cluster = { clusterId, clusterName: 'test' };
export const peerMethods = Object.keys(ServerToServer.service);

export const envelope = (from: string, to: string): Envelope => ({
  ...cluster,
  from: nodeId(from),
  fromDirectoryId: `${from}-directory` as DirectoryId,
  to: nodeId(to),
  term: 1 as Term,
  facts: [],
  digest: undefined,
  config: undefined,
});

/** Peer transports on loopback that share a CA. */
export class TlsPeers extends TeardownScope {
  readonly security: TestSecurity;

  private constructor(security: TestSecurity) {
    super();
    this.security = security;
  }

  static async run(test: (peers: TlsPeers) => Promise<void>): Promise<void> {
    const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
    const peers = new TlsPeers(await TestSecurity.create(folder, ['n0', 'n1']));
    peers.teardown(() => rmSync(folder, { recursive: true }));
    await test(peers).finally(() => peers.end());
  }

  createStore(name: string, initialMode: SecurityMode) {
    const path = join(mkdtempSync(join(this.security.directory, name)), 'configuration.json');
    const write = (mode: SecurityMode): void =>
      writeFileSync(
        path,
        JSON.stringify({
          nodes: { [name]: { host, port: 17_051 } },
          security: this.security.settings(mode),
        }),
      );
    write(initialMode);
    const store = new CredentialStore({ path }, { identity: { kind: 'server', name } });
    this.teardown(() => store.close());
    const setMode = (mode: SecurityMode): void => {
      write(mode);
      store.reload();
    };
    return { store, setMode };
  }

  /** Starts a transport that records its events. Servers in `revoked` count as removed. */
  async start(name: string, mode: SecurityMode) {
    const { store, setMode } = this.createStore(name, mode);
    const [port = 0] = await freePorts(1);
    const events: string[] = [];
    const received: Message['envelope'][] = [];
    const revoked = new Set<string | undefined>();
    const refused = (_address: string, reason: string) => events.push(`refused: ${reason}`);
    const { transport, service } = createGrpcTransport({
      cluster: () => cluster,
      self: nodeId(name),
      isMember: ({ id }) => !revoked.has(id),
      silenceMs: 60_000,
      idleMs: 60_000,
      security: {
        dial: { store, hasToken: false },
        findRevocation: ({ identity }) => (revoked.has(identity?.name) ? 'revoked' : undefined),
        recordUse: () => undefined,
        buildRemovalNotice: to => envelope(name, to),
      },
      fetchSnapshot: (call, sender) => {
        received.push(sender);
        call.end();
      },
      listener: {
        received: ({ envelope: sender, body }) => {
          received.push(sender);
          if (body.type !== 'requestVote') return;
          transport.send({
            envelope: envelope(name, sender.from),
            body: { type: 'requestVoteReply' },
          });
        },
        connected: () => events.push('connected'),
        disconnected: () => events.push('disconnected'),
        connectionRefused: () => events.push('connectionRefused'),
        foreign: () => events.push('foreign'),
        connectFailed: (_peer, reason) => events.push(`tls: ${reason}`),
        refused,
      },
    });
    const server = await startGrpcServer({ host, port }, [service], {
      credentials: store,
      refused,
    });
    this.teardown(() => Promise.all([transport.close(), server.close()]));
    return {
      address: { id: nodeId(name), host, port },
      transport,
      events,
      received,
      revoked,
      setMode,
    };
  }

  /** Sends one message from n1 to n0 with every peer RPC, and returns the results by method. */
  async callAll(port: number, own: KeyPair | undefined | 'plaintext') {
    const tls =
      own === 'plaintext'
        ? undefined
        : clientTlsOptions({ ca: this.security.ca, own }, { kind: 'server' });
    const client = new ServerToServer(
      `${host}:${port}`,
      tls
        ? credentials.createFromSecureContext(tls.secureContext, tls)
        : credentials.createInsecure(),
      { ...channelOptions, 'grpc.ssl_target_name_override': 'localhost' },
    );
    this.teardown(() => client.close());
    const request = {
      envelope: writeEnvelope(envelope('n1', 'n0')),
      prev: noPosition,
      windowBytes: 1024,
    };
    const calls = Object.entries(ServerToServer.service).map(async ([method, definition]) => {
      const { path, requestSerialize, responseDeserialize } = definition;
      const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
      const replies: unknown[] = [];
      call
        .on('error', () => undefined)
        .on('data', reply => replies.push(reply))
        .end(request);
      const { code, details } = await new Promise<StatusObject>(done => call.on('status', done));
      return { method, code, details, replies };
    });
    return await Promise.all(calls);
  }
}
