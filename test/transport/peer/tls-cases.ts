import assert from 'node:assert/strict';
import { status } from '@grpc/grpc-js';
import { ChannelPool } from '../../../src/client/connection/channel-pool.ts';
import { isDialingTls } from '../../../src/transport/grpc/dialer.ts';
import { nodeId } from '../../consensus/fixtures.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { envelope, peerMethods, TlsPeers } from './tls-fixture.ts';

const n1 = { kind: 'server', name: 'n1' } as const;
const tlsCase = (title: string, test: (peers: TlsPeers) => Promise<void>): Case => ({
  title,
  run: () => TlsPeers.run(test),
});

export const peerTlsCases: readonly Case[] = [
  tlsCase('every peer RPC needs a valid server certificate that names the sender', peers =>
    TlsPeers.run(async foreign => {
      const { address, received, events } = await peers.start('n0', 'require');
      const { authority } = peers.security;
      const cases = [
        [undefined, /need a server certificate/],
        [await authority.issue({ ...n1, name: 'n2' }), /names server n2, expected server n1/],
        [await authority.issue({ ...n1, kind: 'gateway' }), /names gateway n1/],
        [await authority.issue({ ...n1, kind: 'user' }), /names user n1/],
        [await authority.issue(n1, { days: -1 }), /expired/],
        [await foreign.security.authority.issue(n1), /not signed by a trusted CA/],
        ['plaintext', /TLS/],
      ] as const;
      for (const [localPeer, cause] of cases) {
        for (const { method, code, details } of await peers.callAll(address.port, localPeer)) {
          assert.equal(
            code,
            localPeer === 'plaintext' ? status.UNAVAILABLE : status.UNAUTHENTICATED,
            `${method}: ${details}`,
          );
          assert.match(details, cause);
        }
        assert.match(events.splice(0).join(), cause);
      }
      assert.equal(received.length, 0);
      await peers.callAll(address.port, await authority.issue(n1));
      assert.equal(received.length, peerMethods.length);
    }),
  ),
  tlsCase(
    'a revoked server gets only the removal notice and never reaches the core',
    async peers => {
      const { address, received, revoked } = await peers.start('n0', 'require');
      revoked.add('n1');
      const results = await peers.callAll(address.port, await peers.security.authority.issue(n1));
      assert.equal(received.length, 0);
      const answeredCalls = results.filter(({ replies }) => replies.length > 0);
      assert.deepEqual(
        answeredCalls.map(({ method, details }) => [method, details]),
        [['Heartbeat', 'revoked']],
      );
    },
  ),
  tlsCase('links and clients name the cause of a TLS failure, never a refused connection', peers =>
    TlsPeers.run(async foreign => {
      const cases = [
        ['require', await peers.start('n0', 'require'), /names server n0, expected server n1/],
        ['require', await foreign.start('n1', 'require'), /not signed by a trusted CA/],
        ['connect', await peers.start('n1', 'off'), /not use TLS/],
        ['accept', await peers.start('n1', 'require'), /requires TLS/],
      ] as const;
      for (const [mode, target, cause] of cases) {
        const address = { ...target.address, id: nodeId('n1') };
        const { transport, events } = await peers.start('n0', mode);
        transport.setPeers([address]);
        assert.match(await until('the first link event', () => events[0]), cause);
        const dial = { ...peers.createStore('n0', mode), hasToken: false };
        const pool = new ChannelPool(address, { dial } as never);
        peers.teardown(() => pool.close());
        await new Promise(done => pool.main.describeServer({}, done));
        assert.match(pool.connectFailure ?? '', cause);
        assert.ok(events.every(event => event.startsWith('tls: ')));
      }
    }),
  ),
  tlsCase('a link drops the replies of a peer that is revoked while connected', async peers => {
    const [localPeer, remotePeer] = [
      await peers.start('n0', 'require'),
      await peers.start('n1', 'require'),
    ];
    localPeer.transport.setPeers([remotePeer.address]);
    await until('the link is connected', () => localPeer.events.includes('connected'));
    localPeer.revoked.add('n1');
    localPeer.transport.send({ envelope: envelope('n0', 'n1'), body: { type: 'requestVote' } });
    await until(
      'the reply arrives',
      () => localPeer.events.length > 2 || localPeer.received.length > 0,
    );
    assert.deepEqual(localPeer.events, ['connected', 'tls: revoked', 'disconnected']);
    assert.equal(localPeer.received.length, 0);
  }),
  tlsCase('a link does not connect to a revoked peer', async peers => {
    const [localPeer, remotePeer] = [
      await peers.start('n0', 'require'),
      await peers.start('n1', 'require'),
    ];
    localPeer.revoked.add('n1');
    localPeer.transport.setPeers([remotePeer.address]);
    assert.equal(await until('the first link event', () => localPeer.events[0]), 'tls: revoked');
  }),
  tlsCase('mode require closes a plaintext link, which recovers in mode connect', async peers => {
    const [localPeer, remotePeer] = [
      await peers.start('n0', 'off'),
      await peers.start('n1', 'off'),
    ];
    localPeer.transport.setPeers([remotePeer.address]);
    await until('the link is connected', () => localPeer.events.includes('connected'));
    remotePeer.setMode('require');
    assert.match(remotePeer.events.join(), /does not use TLS/);
    await until('the link reports the cause', () => /requires TLS/.test(localPeer.events.join()));
    localPeer.setMode('connect');
    await until(
      'the link is connected again',
      () => localPeer.transport.connectedPeers().length === 1,
    );
    assert.ok(!localPeer.events.includes('connectionRefused'));
  }),
  tlsCase('a caller with a token keeps TLS when security is switched off', peers => {
    const { store, setMode } = peers.createStore('n0', 'accept');
    const dial = { store, hasToken: true };
    assert.ok(isDialingTls(dial));
    setMode('off');
    assert.ok(isDialingTls(dial));
    return Promise.resolve();
  }),
];
