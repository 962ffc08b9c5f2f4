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
