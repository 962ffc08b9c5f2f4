import assert from 'node:assert/strict';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import type { NodeId } from '../../../src/common/types.ts';
import { createToken } from '../../../src/security/token.ts';
import { until } from '../../fixtures/until.ts';
import { execute, leaseRead, outcome, type ServerCase, timeoutMs } from './secured-servers.ts';

function recoverToken(client: ClusterClient): Promise<string> {
  const { id, hash } = createToken();
  return outcome(execute(client, { op: 'auth.recover', id, hash }));
}

const expectSoon = (description: string, isDone: () => Promise<boolean>): Promise<unknown> =>
  until(description, isDone, timeoutMs).catch(() => assert.fail(`${description} is missing`));

/** The time of a certificate has a resolution of one second. */
function awaitNextSecond(): Promise<unknown> {
  const endMs = (Math.floor(Date.now() / 1000) + 1) * 1000;
  // The margin covers the rounding of the server's clock.
  return until('the next second', () => Date.now() > endMs + 50);
}

async function listRecords(admin: ClusterClient, name: string, prefix = '') {
  const { answer } = await admin.query('auth.certificates', {}, leaseRead, timeoutMs);
  return answer.certificates.filter(
    record => record.name === name && record.serial.startsWith(prefix),
  );
}

const countRevoked = async (admin: ClusterClient, name: string): Promise<number> =>
  (await listRecords(admin, name)).filter(({ isRevoked }) => isRevoked).length;

const invitation = (name: string) =>
  ({ op: 'auth.invite', name, proofHash: name, sealed: encodeUtf8(''), ttlMs: 600_000 }) as const;

export const formerMemberCases: readonly ServerCase[] = [
  {
    title: 'a server certificate gives rights only while its name is invited or a member',
    run: async servers => {
      const identity = { kind: 'server', name: 'n7' } as const;
      await servers.cluster.security.issue(identity);
      const connect = () => servers.connect({ identity });
      assert.equal(await recoverToken(connect()), 'unauthenticated');
      const gateway = servers.connect({ identity, isGateway: true });
      assert.equal(await outcome(gateway.describe('n0', timeoutMs)), 'unauthenticated');

      // The machine joins, but keeps its invitation open.
      await execute(servers.admin, invitation('n7'));
      const [id, joined] = ['n7' as NodeId, connect()];
      const address = `127.0.0.1:${servers.cluster.gatewayPort}`;
      await joined.changeMembers([{ type: 'put', id, address }], timeoutMs);
      assert.equal(await outcome(gateway.describe('n0', timeoutMs)), 'ok');
      assert.equal(await recoverToken(joined), 'ok');

      await servers.admin.changeMembers([{ type: 'remove', id }], timeoutMs);
      await expectSoon('the removal', async () => (await recoverToken(joined)) !== 'ok');
      assert.equal(await recoverToken(connect()), 'unauthenticated');
      // The removal has also ended the invitation, so a later certificate gives no rights.
      await servers.cluster.security.issue(identity);
      assert.equal(await recoverToken(connect()), 'unauthenticated');
    },
  },
  {
    title: 'a certificate that no leader saw stays revoked when its name is added again',
    run: async servers => {
      const { admin, cluster } = servers;
      const [id, address] = ['n6' as NodeId, `127.0.0.1:${cluster.gatewayPort}`];
      const identity = { kind: 'server', name: id } as const;
      const put = () => admin.changeMembers([{ type: 'put', id, address }], timeoutMs);
      const remove = () => admin.changeMembers([{ type: 'remove', id }], timeoutMs);
      await cluster.security.issue(identity);
      await put();
      assert.equal(await recoverToken(servers.connect({ identity })), 'ok');
      await awaitNextSecond();
      await remove();
      await put();
      await expectSoon('the revocation', async () => (await countRevoked(admin, id)) === 1);
      assert.equal(await recoverToken(servers.connect({ identity })), 'unauthenticated');

      await cluster.security.issue(identity);
      assert.equal(await recoverToken(servers.connect({ identity })), 'ok');
      await remove();
    },
  },
  {
    title: 'a refused removal revokes nothing, and its retries share one record',
    run: async ({ admin }) => {
      const remove = () => admin.changeMembers([{ type: 'remove', id: 'n0' as NodeId }], timeoutMs);
      await assert.rejects(remove());
      await awaitNextSecond();
      await assert.rejects(remove());
      // The leader revokes in the order of the serial numbers, so this record is the last.
      const last = { serial: 'ff', name: 'n9', expiresAtMs: Date.now() + 600_000 };
      await execute(admin, { op: 'auth.registerCertificate', ...last, member: undefined });
      await expectSoon('the revocation', async () => (await countRevoked(admin, 'n9')) === 1);
      assert.deepEqual(
        (await listRecords(admin, 'n0', 'before-')).map(({ isRevoked }) => isRevoked),
        [false],
      );
    },
  },
  {
    title: "the leader revokes an invitation's certificate once the invitation has ended",
    run: async ({ admin }) => {
      const certificate = { serial: 'ab', name: 'n8', expiresAtMs: Date.now() + 600_000 };
      await execute(admin, invitation('n8'));
      await execute(admin, { op: 'auth.registerCertificate', ...certificate, member: undefined });
      await execute(admin, { op: 'auth.removeInvitation', name: 'n8' });
      const isRevoked = async (): Promise<boolean> => {
        const { answer } = await admin.query('auth.revokedSerials', {}, leaseRead, timeoutMs);
        return answer.serials.includes('ab');
      };
      await expectSoon('the revocation', isRevoked);
    },
  },
];
