import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('gateway');
const acceptor = 'security/tls-acceptor.ts';

/** Mutants of the certificate checks that all listeners and dialers share. */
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
];
