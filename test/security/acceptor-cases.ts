import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { scheduler } from '../../src/common/scheduling/scheduler.ts';
import type { SecurityMode } from '../../src/config/security-settings.ts';
import type { KeyPair } from '../../src/security/certificates.ts';
import { clientTlsOptions } from '../../src/security/client-tls.ts';
import type { ExpectedIdentity } from '../../src/security/identity.ts';
import { CertificateAuthority } from '../../src/security/issuing/certificate-authority.ts';
import { toKeyPairFiles, writeFiles } from '../../src/security/issuing/write-files.ts';
import { TlsAcceptor, type TlsAcceptorOptions } from '../../src/security/tls-acceptor.ts';
import { describeTlsError } from '../../src/security/tls-errors.ts';
import type { Case } from '../fixtures/cases.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { fetchWithCa } from '../fixtures/test-security.ts';
import { until } from '../fixtures/until.ts';
import { createStore, n0, n1, type Owner } from './scratch.ts';

/** Starts an HTTP server that responds with what the acceptor knows about the caller. */
async function listen(t: Owner, mode: SecurityMode, options: Partial<TlsAcceptorOptions> = {}) {
  const files = await createStore(t, mode);
  const rejections: string[] = [];
  const http = createHttpServer(({ socket }, response) => {
    const { isTls, peer, certificateError } = acceptor.connectionOf(socket) ?? {};
    response.end(peer?.identity?.name ?? certificateError ?? (isTls ? 'anonymous' : 'plaintext'));
  });
  http.keepAliveTimeout = 0;
  const acceptor: TlsAcceptor = new TlsAcceptor(files.store, {
    admit: ({ socket }) => http.emit('connection', socket),
    rejected: (_address, reason) => rejections.push(reason),
    requestsCertificate: true,
    plaintextResponse: 'use TLS',
    ...options,
  });
  const server = createServer({ allowHalfOpen: true }, socket => acceptor.accept(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => {
    server.close();
    acceptor.close();
    for (const { socket } of acceptor.connections()) socket.destroy();
  });
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const dial = (own?: KeyPair, expected: ExpectedIdentity = n0, ca = files.security.ca) =>
    connectTls({ ...address, ...clientTlsOptions({ ca, own }, expected) });
  return { ...files, acceptor, rejections, address, dial };
}

/** Returns the response body, the cause of a TLS failure, or `closed`. */
const request = (socket: Socket): Promise<string> =>
  new Promise(resolve => {
    if (socket.destroyed) resolve('closed');
    socket.once('data', data => resolve(String(data).split('\r\n').at(-1) ?? ''));
    socket.on('error', error => resolve(describeTlsError(error) ?? 'closed'));
    socket.once('close', () => resolve('closed'));
    socket.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');
  });

const scenarios: Readonly<Record<string, (t: Owner) => Promise<void>>> = {
  async 'a handshake waits for its turn, and is dropped if its client leaves meanwhile'(t) {
    const { address, dial, rejections } = await listen(t, 'require');
    let isBlocked = true;
    function* block(): Generator<void> {
      while (isBlocked) yield;
    }
    void scheduler.run(`TLS on port ${address.port}`, block());
    t.teardown(() => {
      isBlocked = false;
    });
    const response = request(dial());
    const leaving = connect(address).end('\x16').resume();
    await until('the acceptor closes the connection', () => leaving.closed);
    assert.deepEqual([await Promise.race([response, 'waiting']), rejections], ['waiting', []]);
    isBlocked = false;
    assert.equal(await response, 'anonymous');
  },
  async 'the mode decides between plaintext and TLS, also for open connections'(t) {
    const { store, writeMode, address, dial, security } = await listen(t, 'off');
    const earlySocket = connect(address);
    assert.equal(await request(earlySocket), 'plaintext');
    assert.match(await request(dial()), /not use TLS/);
    writeMode('accept');
    store.reload();
    assert.equal(await request(connect(address)), 'plaintext');
    const tlsSocket = dial();
    assert.equal(await request(tlsSocket), 'anonymous');
    writeMode('require');
    store.reload();
    assert.equal(await request(earlySocket), 'closed');
    assert.equal(await request(connect(address)), 'use TLS');
    assert.equal(await request(tlsSocket), 'anonymous');
    const response = await fetchWithCa(`https://127.0.0.1:${address.port}`, security.ca);
    assert.equal(await response.text(), 'anonymous');
  },

  async 'only a verified client certificate yields an identity'(t) {
    const { dial, security } = await listen(t, 'require');
    const untrustedCa = await CertificateAuthority.create('other');
    assert.equal(await request(dial(await security.issue(n1))), 'n1');
    assert.match(await request(dial(await untrustedCa.issue(n1))), /not signed by a trusted CA/);
    assert.match(await request(dial(await security.issue(n1, { days: -1 }))), /has expired/);
  },

  async 'a client rejects a foreign or misnamed listener'(t) {
    const { dial } = await listen(t, 'require');
    const untrustedCa = await CertificateAuthority.create('other');
    assert.equal(await request(dial(undefined, { kind: 'server' })), 'anonymous');
    assert.match(await request(dial(undefined, n1)), /names server n0, expected server n1/);
    assert.match(await request(dial(undefined, { kind: 'gateway' })), /expected a gateway/);
    assert.match(await request(dial(undefined, n0, untrustedCa.pem)), /not signed by a trusted CA/);
  },

  async 'removing a CA closes only the connections that depend on it'(t) {
    const { dial, security, store } = await listen(t, 'require');
    const newCa = await CertificateAuthority.create('next');
    const oldCaSocket = dial(await security.issue(n1));
    assert.equal(await request(oldCaSocket), 'n1');
    writeFileSync(security.caFile, security.ca + newCa.pem);
    writeFiles(toKeyPairFiles(security.directory, n0, await newCa.issue(n0)));
    store.reload();
    const newCaSocket = dial(await newCa.issue(n1), n0, newCa.pem);
    assert.deepEqual([await request(newCaSocket), await request(oldCaSocket)], ['n1', 'n1']);
    writeFileSync(security.caFile, newCa.pem);
    store.reload();
    assert.deepEqual([await request(newCaSocket), await request(oldCaSocket)], ['n1', 'closed']);
  },

  async 'a revoked certificate loses its connection and gets no new one'(t) {
    let isRevoked = false;
    const { dial, security, acceptor } = await listen(t, 'require', { isRevoked: () => isRevoked });
    const pair = await security.issue(n1);
    const socket = dial(pair);
    assert.equal(await request(socket), 'n1');
    isRevoked = true;
    acceptor.recheck();
    assert.deepEqual([await request(socket), await request(dial(pair))], ['closed', 'closed']);
  },

  async 'a stalled handshake times out, and a TCP probe is not reported'(t) {
    const defaultListener = await listen(t, 'require');
    await once(connect(defaultListener.address).end().resume(), 'close');
    assert.deepEqual(defaultListener.rejections, []);
    const { address, rejections } = await listen(t, 'require', { timeoutMs: 50 });
    const stalled = connect(address).on('error', () => undefined);
    stalled.write(Buffer.of(0x16));
    await new Promise(resolve => stalled.once('close', resolve));
    assert.match(rejections[0] ?? '', /timed out/);
  },
};

export const acceptorCases: readonly Case[] = Object.entries(scenarios).map(
  ([title, scenario]) => ({
    title,
    run: () => {
      const scope = new TeardownScope();
      return scenario(scope).finally(() => scope.end());
    },
  }),
);
