import test from 'ava';
import {
  assessRollout,
  type LocalSecurityState,
  type RolloutMember,
} from '../../../src/cli/security/rollout.ts';

const ca = (fingerprint: string, ...holders: string[]) => ({
  fingerprint,
  holders,
  kind: 'ca',
  subject: '',
  serial: '',
  validFromMs: 0,
  expiresAtMs: 0,
});
const local: LocalSecurityState = {
  mode: 'connect',
  hasToken: true,
  authorities: ['old'],
  nextAuthorities: [],
};

const member = (security: Partial<NonNullable<RolloutMember['security']>> = {}): RolloutMember => ({
  id: 'n0',
  reachable: true,
  isFollowing: true,
  security: {
    mode: 'connect',
    certificate: null,
    rootFingerprint: 'old',
    isRevoked: false,
    intermediates: [],
    denialsByReason: {},
    authorities: [ca('old')],
    plaintextConnections: [],
    plaintextCallers: [],
    anonymousCallers: [],
    ...security,
  },
});

test('assessRollout blocks making TLS and tokens mandatory if that would lock out a cluster member or a client', t => {
  const idleMember = member({ anonymousCallers: [{ host: 'app', ageMs: 60_000 }] });
  t.deepEqual(assessRollout(local, [idleMember]), { next: 'security mode require', blockers: [] });
  const cases: [RolloutMember, RegExp][] = [
    [{ ...member(), reachable: false }, /cannot be reached/],
    [{ ...member(), isFollowing: false }, /not following/],
    [member({ mode: 'accept' }), /"accept"/],
    [member({ isRevoked: true }), /revoked/],
    [member({ plaintextConnections: ['app'] }), /plaintext connection from app/],
    [member({ anonymousCallers: [{ host: 'app', ageMs: 5 }] }), /without a token from app/],
  ];
  for (const [other, cause] of cases)
    t.regex(assessRollout(local, [idleMember, other]).blockers.join(), cause);
  t.regex(
    assessRollout({ ...local, hasToken: false }, [idleMember]).blockers.join(),
    /--token-file/,
  );
});

test('a CA rotation advances only when all servers and connected clients have the new certificates', t => {
  const assess = (...members: RolloutMember[]) =>
    assessRollout({ ...local, authorities: ['old', 'new'], nextAuthorities: ['new'] }, members);
  const authorities = [ca('old'), ca('new')];
  const memberTrustingBoth = member({ authorities });
  const reissuedMember = member({ authorities, rootFingerprint: 'new' });
  const memberWithClients = member({
    authorities: [ca('old', 'gateway g'), ca('new')],
    rootFingerprint: 'new',
  });
  t.regex(assess(member(), member()).blockers.join(), /different ca\.pem/);
  t.deepEqual(assess(memberTrustingBoth), { next: 'tls rotate-ca reissue', blockers: [] });
  t.regex(
    assess(memberTrustingBoth, reissuedMember).blockers.join(),
    /certificate from the old CA/,
  );
  t.regex(assess(memberWithClients).blockers.join(), /gateway g/);
  t.deepEqual(assess(reissuedMember), { next: 'tls rotate-ca finish', blockers: [] });
});
