import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { findRemoteUserId } from '../../src/common/platform/socket-owner.ts';
import { changesServices, findOwnerError } from '../../src/security/owner-check.ts';
import type { Case } from '../fixtures/cases.ts';

/** Calls `run` with both ends of a connection to a listener on `host`. */
async function withConnection(
  host: string,
  run: (ends: { client: Socket; accepted: Socket }) => Promise<void> | void,
): Promise<void> {
  const server = createServer({ allowHalfOpen: true });
  await once(server.listen(0, host), 'listening');
  const client = connect({ host, port: (server.address() as AddressInfo).port });
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  try {
    await run({ client, accepted });
  } finally {
    server.close();
    for (const socket of [client, accepted]) socket.destroy();
  }
}

/** These cases need Linux. `test/e2e/other-account.test.ts` has those with a second account. */
export const ownerCases: readonly Case[] = [
  {
    title: 'each end of a connection finds the account of the other, also after a half-close',
    run: async () => {
      for (const host of ['127.0.0.2', '::ffff:127.0.0.1']) {
        await withConnection(host, async ({ client, accepted }) => {
          assert.equal(findRemoteUserId(client), process.geteuid?.(), host);
          client.end();
          await once(accepted.resume(), 'end');
          assert.equal(findRemoteUserId(accepted), process.geteuid?.(), host);
        });
      }
    },
  },
  {
    title: 'a sender that has closed its socket does not pass for root',
    run: () =>
      withConnection('127.0.0.1', async ({ client, accepted }) => {
        client.destroy();
        await once(accepted.resume(), 'end');
        assert.match(findOwnerError({ source: {} }, accepted) ?? '', /no running process/);
        const security = { mode: 'off', tls: 'tls' } as const;
        assert.equal(findOwnerError({ source: { security } }, accepted), undefined);
      }),
  },
  {
    title: 'the modes that admit callers without credentials keep the check on loopback',
    run: () => {
      for (const mode of ['accept', 'connect'] as const) {
        const store = { source: { security: { mode, tls: 'tls' } } };
        const check = (ends: object) => findOwnerError(store, { ...ends, destroyed: true });
        assert.match(check({ localAddress: '::ffff:127.0.0.1' }) ?? '', /Use a token/);
        assert.match(check({}) ?? '', /Use a token/);
        assert.equal(check({ localAddress: '10.0.0.1' }), undefined);
      }
    },
  },
  {
    title: 'a transaction changes services if either branch does',
    run: () => {
      const [put, deploy] = [{ op: 'keys.put' }, { op: 'services.deploy' }];
      assert.ok(changesServices({ success: [put, deploy], failure: [] }));
      assert.ok(changesServices({ success: [put], failure: [deploy] }));
      assert.ok(!changesServices({ success: [put], failure: [put] }));
    },
  },
];
