import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('gateway');
const acceptor = 'security/tls-acceptor.ts';

/** Mutants of the checks on certificates and tokens, from the handshake to revocation. */
export const credentialMutants: readonly Mutant[] = [
  mutant(
    'TLS handshake: an unverified certificate yields an identity',
    inFile(acceptor, 'leaf && socket.authorized', 'leaf'),
  ),
  mutant(
    'TLS handshake: plaintext is admitted in mode require',
    inFile(acceptor, "this.#credentialStore.current.mode !== 'require'", 'true'),
  ),
  mutant(
    'TLS handshake: a connection outlives the removal of its CA',
    inFile(acceptor, 'ca !== admittedConnection.verifiedCa', 'false'),
  ),
  mutant(
    'TLS handshake: any server can pose as another',
    inFile('security/identity.ts', ' && isNameAllowed)', ')'),
  ),
  mutant(
    'TLS handshake: the kind of an identity is ignored',
    inFile('security/identity.ts', 'actualIdentity?.kind === expectedIdentity.kind && ', ''),
  ),
  mutant(
    "revocation: a member's certificate needs no force",
    inFile('api/auth/plan-revocation.ts', 'if (force) return;', 'if (true) return;'),
  ),
  mutant(
    'revocation: a mistyped serial number needs no force',
    inFile('api/auth/plan-revocation.ts', '&& !request.force', '&& false'),
  ),
  mutant(
    'revocation: force can cost the quorum',
    inFile('api/auth/plan-revocation.ts', '2 * remainingCount <= voters.length', 'false'),
  ),
  mutant(
    'revocation: a voter that was just revoked counts towards the quorum',
    inFile('api/auth/plan-revocation.ts', ' && !isRevoked(voter)', ''),
  ),
  mutant(
    'revocation: an unreachable member is not protected',
    inFile(
      'api/auth/plan-revocation.ts',
      'record.serial === serial && record.name === id',
      'false',
    ),
  ),
  mutant(
    'CA rotation: a removed server gets a certificate',
    inFile('cli/security/rotation-plan.ts', 'cluster.members.has(name)', 'true'),
  ),
  mutant(
    'CA rotation: a revoked certificate is reissued',
    inFile('cli/security/rotation-plan.ts', 'revokedSerials.has(serial)', 'false'),
  ),
  mutant(
    'HTTPS: an expired file replaces a valid certificate',
    inFile('security/credential-store.ts', 'isExpired && isOnlyChoice', 'isExpired'),
  ),
  mutant(
    'denial log: a secret is logged',
    inFile('security/denial-log.ts', "line.replace(secretPattern, '$1...')", 'line'),
  ),
  mutant(
    'denial log: the rate is unlimited',
    inFile('security/denial-log.ts', 'this.#lineCount >= linesPerIntervalMax', 'false'),
  ),
  mutant(
    'token use: a late report moves it back',
    inFile('machines/auth/tokens.ts', 'Math.max(recordedAtMs, wallMs - ageMs)', 'wallMs - ageMs'),
  ),
  mutant(
    'revocation: a peer may use a certificate from before its removal',
    inFile(
      'server/security/member-certificates.ts',
      'findRemovalError(getRemovals(this.#certificateRecords), certificate)',
      'undefined',
    ),
  ),
  mutant(
    'revocation: a wrong file revokes the certificate of a member',
    inFile('server/security/revocation-mirror.ts', 'mayUse(id, revocation)', 'false'),
  ),
];
