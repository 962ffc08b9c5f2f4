import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { KnownCertificates } from '../../../src/api/auth/certificate-status.ts';
import { planRevocation } from '../../../src/api/auth/plan-revocation.ts';
import { RequestProblem } from '../../../src/api/core/problem.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { dayMs } from '../../../src/common/units.ts';
import type { TokenUse } from '../../../src/host/auth/propose-record.ts';
import { getAuthState } from '../../../src/machines/auth/state.ts';
import { backdateMs } from '../../../src/security/certificates.ts';
import { appliesTo, createRemovalRecord } from '../../../src/security/removal-record.ts';
import { parseCertificateId } from '../../../src/security/revocable-certificate.ts';
import { addRevocations } from '../../../src/security/revocation-file.ts';
import { listAdminAccessConditions } from '../../../src/server/security/admin-access.ts';
import { MemberCertificates } from '../../../src/server/security/member-certificates.ts';
import { RefusedMembers } from '../../../src/server/security/refused-members.ts';
import { RevocationMirror } from '../../../src/server/security/revocation-mirror.ts';
import {
  TokenUseTracker,
  tokenUsePeriodMs,
} from '../../../src/server/security/token-use-tracker.ts';
import type { Case } from '../../fixtures/cases.ts';
import { admin, createToken, SecuredLog, server } from '../../machines/auth/secured-log.ts';

/** Three voters, whose serial numbers are `a0`, `a1` and `a2`. n0 used `b0` before. */
function describeCluster(
  down: readonly string[],
  revoked: readonly string[] = [],
): KnownCertificates {
  const members = [0, 1, 2].map(index => {
    const [id, serial] = [`n${index}`, `a${index}`];
    const reachable = !down.includes(id);
    const certificate = { kind: 'server', serial, fingerprint: serial.repeat(32), expiresAtMs: 1 };
    const authorities = [{ kind: 'ca', serial: 'ca', fingerprint: '' }];
    const security = reachable ? { certificate, intermediates: [], authorities } : undefined;
    return { id, standing: 'voter', reachable, isFollowing: reachable, security };
  });
  const records = ['a0', 'a1', 'a2', 'b0'].map(serial => {
    const isRevoked = revoked.includes(serial);
    return { serial, name: `n${serial[1]}`, expiresAtMs: 1, member: undefined, isRevoked };
  });
  return { view: { members, callers: [] } as never, records };
}

function tryRevoke(known: KnownCertificates, id: string, force = false): string {
  try {
    return planRevocation(known, { id, force }).serial;
  } catch (error) {
    return error instanceof RequestProblem ? error.code : assert.fail(error as Error);
  }
}

export const revocationCases: readonly Case[] = [
  {
    title:
      "revoking a member's certificate needs force, and is refused if it would cost the quorum",
    run: () => {
      assert.equal(tryRevoke(describeCluster([]), 'b0'), 'b0');
      assert.equal(tryRevoke(describeCluster([]), 'a0'), 'certificateInUse');
      assert.equal(tryRevoke(describeCluster([]), 'a0'.repeat(32), true), 'a0');
      assert.equal(tryRevoke(describeCluster(['n0']), 'b0'), 'certificateInUse');
      assert.equal(tryRevoke(describeCluster(['n0']), 'a0', true), 'a0');
      assert.equal(tryRevoke(describeCluster(['n0']), 'a1', true), 'certificateInUse');
      assert.equal(tryRevoke(describeCluster([], ['a0']), 'a1', true), 'certificateInUse');
      assert.equal(tryRevoke(describeCluster([], ['a0']), 'a0'), 'a0');
    },
  },
  {
    title:
      'a revocation takes serial numbers as OpenSSL prints them, but no CA or unknown fingerprint',
    run: () => {
      for (const text of ['serial=0ABC', '00:0a:bc', '0xabc'])
        assert.equal(parseCertificateId(text), '0abc');
      for (const text of ['', 'n0', 'f'.repeat(41)])
        assert.equal(parseCertificateId(text), undefined);
      for (const id of ['ca', 'ff'.repeat(32)])
        assert.equal(tryRevoke(describeCluster([]), id, true), 'badParameter');
      assert.equal(tryRevoke(describeCluster([]), '0abc'), 'badParameter');
      assert.equal(tryRevoke(describeCluster([]), '0abc', true), '0abc');
    },
  },
  {
    title: 'a revocation from the file waits until its member presents another certificate',
    run: () => {
      const mirror = new RevocationMirror('', { log: () => assert.fail() });
      mirror.missing = [{ serial: 'old', name: 'n1', expiresAtMs: 1 }];
      const find = (id: string, serial?: string) =>
        mirror.listRepeatable([{ id }], () => (serial ? ({ serial } as never) : undefined))[0]
          ?.serial;
      assert.deepEqual(
        [find('n1'), find('n1', 'old'), find('n1', 'new'), find('n0')],
        [undefined, undefined, 'old', 'old'],
      );
    },
  },
  {
    title: 'only a current member is reported for a revocation that only the file has',
    run: () => {
      const mirror = new RevocationMirror('', { log: () => assert.fail() });
      mirror.missing = [{ serial: 'n1-old', name: 'n1', expiresAtMs: 1 }];
      const list = (ids: readonly string[], age: string) =>
        mirror.listUsers(
          ids.map(id => ({ id })),
          id => ({ serial: `${id}-${age}` }) as never,
        );
      assert.deepEqual(list(['n0', 'n1'], 'old'), ['n1']);
      assert.deepEqual(list(['n0', 'n1'], 'new'), []);
      assert.deepEqual(list(['n0'], 'old'), []);
    },
  },
  {
    title:
      "a removal covers a name's earlier certificates, and waits while a restored member uses one",
    run: () => {
      const removedAtMs = 1.8e12;
      const removal = createRemovalRecord('n1', removedAtMs + 999);
      const issue = (name: string, afterMs: number, kind = 'server') =>
        ({
          serial: 'ab',
          identity: { kind, name },
          validFromMs: removedAtMs + afterMs - backdateMs,
        }) as never;
      const [earlier, later] = [issue('n1', -1000), issue('n1', 0)];
      const certificates = [earlier, later, issue('n2', -1000), issue('n1', -1000, 'user')];
      assert.deepEqual(
        certificates.map(certificate => appliesTo(removal, certificate)),
        [true, false, false, false],
      );
      const mirror = new RevocationMirror('', { log: () => assert.fail() });
      mirror.missing = [removal];
      assert.deepEqual(
        mirror.listRepeatable([{ id: 'n1' }], () => earlier),
        [],
      );
      assert.deepEqual(
        mirror.listRepeatable([{ id: 'n1' }], () => later),
        [removal],
      );

      const log = new SecuredLog();
      log.tick([{ op: 'auth.revokeCertificate', ...removal }]);
      const members = new MemberCertificates({} as never, {} as never, '');
      members.start({ applyLoop: log, host: { now: () => 0 } } as never);
      members.stop();
      assert.match(members.findRevocation(earlier) ?? '', /issued before the removal of n1/);
      assert.equal(members.findRevocation(later), undefined);
    },
  },
  {
    title: 'a member counts as revoked only while it presents no valid certificate',
    run: () => {
      const refused = new RefusedMembers();
      const count = (nowMs: number) =>
        refused.listConditions([{ id: 'n2' }] as never, nowMs).length;
      refused.recordAcceptance('n2', 'old', 0);
      refused.recordRefusal('n2', 'old', 1);
      assert.equal(count(2), 1);
      refused.recordAcceptance('n2', 'new', 3);
      refused.recordRefusal('n2', 'old', 4);
      assert.equal(count(5), 0);
    },
  },
  {
    title: 'the expiry of the last admin token is reported 14 days ahead',
    run: () => {
      const log = new SecuredLog();
      const listCodes = (days: number) =>
        listAdminAccessConditions(getAuthState(log.state.states), log.wallMs + days * dayMs).map(
          ({ code }) => code,
        );
      log.addUser('ann', 'keys:read');
      log.expect('done', admin, createToken('short', 'admin', 20 * dayMs));
      assert.deepEqual(listCodes(30), []);
      log.expect('done', admin, { op: 'auth.revokeToken', id: 'admin' });
      assert.deepEqual([5, 7, 21].map(listCodes), [
        [],
        ['adminAccessExpiring'],
        ['adminAccessExpired'],
      ]);
    },
  },
  {
    title: 'a server reports a token once per period, and again if the report failed',
    run: async () => {
      const reports: (readonly TokenUse[])[] = [];
      let nowMs = 0;
      const tracker = new TokenUseTracker(
        () => nowMs,
        async uses => reports.push(uses) > 1,
      );
      for (; nowMs < tokenUsePeriodMs + 2000; nowMs += 1000) {
        await tracker.poll();
        tracker.record('a');
      }
      assert.deepEqual(
        reports,
        [1000, 2000, 1000].map(ageMs => [{ id: 'a', ageMs }]),
      );
    },
  },
  {
    title: 'the recorded use of a token never moves back, and is not audited',
    run: () => {
      const log = new SecuredLog();
      log.run({ type: 'raiseLevel', level: featureLevels.usageRecords });
      log.wallMs += 10_000;
      const { revision } = getAuthState(log.state.states);
      for (const ageMs of [1000, 5000]) {
        const uses = ['admin', 'unknown'].map(id => ({ id, ageMs }));
        log.expect('done', server, { op: 'auth.recordTokenUse', uses });
      }
      assert.deepEqual(log.query('auth.tokenUses', {}).uses, [
        { id: 'admin', atMs: log.wallMs - 1000 },
      ]);
      assert.equal(getAuthState(log.state.states).revision, revision);
    },
  },
  {
    title:
      'revocations outlive the state if the TLS directory cannot be written, and both files count',
    run: () => {
      const root = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
      const tls = join(root, 'tls');
      const levels: string[] = [];
      const findMissing = ({ state }: SecuredLog) => {
        const mirror = new RevocationMirror(root, { log: level => levels.push(level) });
        mirror.update(tls, getAuthState(state.states).certificates);
        return mirror.missing.map(({ serial }) => serial);
      };
      try {
        // Permissions would not stop root.
        writeFileSync(tls, '');
        const log = new SecuredLog();
        const holder = { name: 'user ann', expiresAtMs: 2 ** 50 };
        log.expect('done', admin, { op: 'auth.revokeCertificate', serial: 'bb', ...holder });
        assert.deepEqual([findMissing(log), levels], [[], ['info']]);
        rmSync(tls);
        addRevocations(tls, [{ serial: 'aa', ...holder }]);
        assert.deepEqual(findMissing(new SecuredLog()), ['aa', 'bb']);
      } finally {
        rmSync(root, { recursive: true });
      }
    },
  },
];
