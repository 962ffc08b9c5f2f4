import { inFile, type Mutant, withFocus } from './mutant.ts';

const tlsMutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('tls')(`TLS: ${name}`, inFile(`transport/${file}`, from, to));

const inbound = 'peer/inbound-streams.ts';
const identity = 'peer/peer-identity.ts';

/** Mutants of the authentication between servers. */
export const tlsMutants: readonly Mutant[] = [
  tlsMutant(
    'a peer stream needs no certificate',
    inbound,
    "!this.#checkConnection(call, error => call.emit('error', error))",
    'false',
  ),
  tlsMutant(
    'RequestVote needs no certificate',
    inbound,
    '!this.#checkConnection(call, callback)',
    'false',
  ),
  tlsMutant(
    'FetchSnapshot needs no certificate',
    inbound,
    '!this.#checkConnection(call, fail)',
    'false',
  ),
  tlsMutant(
    'a peer stream accepts any sender',
    inbound,
    'this.#authenticate(call, sender)',
    'undefined',
  ),
  tlsMutant(
    'RequestVote accepts any sender',
    inbound,
    'this.#authenticate(call, message.envelope)',
    'undefined',
  ),
  tlsMutant(
    'FetchSnapshot accepts any sender',
    inbound,
    'this.#authenticate(call, envelope)',
    'undefined',
  ),
  tlsMutant('a revoked peer is accepted', identity, 'revocationReason !== undefined', 'false'),
  tlsMutant(
    'replies are not authenticated',
    'peer/peer-link.ts',
    'this.#certificates.values()',
    '[]',
  ),
  tlsMutant('a dialer accepts any server', 'grpc/dialer.ts', ', name: server }', ' }'),
  tlsMutant(
    'a token falls back to plaintext',
    'grpc/dialer.ts',
    'return lastTlsMaterial.get(dial)',
    'return tlsMaterial',
  ),
  tlsMutant(
    'mode require admits plaintext',
    'grpc/listener.ts',
    "credentials?.current.mode === 'require'",
    'false',
  ),
  tlsMutant(
    'mode require keeps plaintext connections',
    'grpc/listener.ts',
    'this.#admittedSockets.add(socket);',
    '',
  ),
];
