import { type KeyObject, webcrypto } from 'node:crypto';
import { StartupError } from '../../common/errors/startup-error.ts';

type Algorithm = { readonly name: string; readonly hash?: string; readonly namedCurve?: string };
export type Signer = {
  readonly signingKey: webcrypto.CryptoKey;
  readonly signingAlgorithm: Algorithm;
};

/** WebCrypto signing algorithms, keyed by OpenSSL's name for the curve or key type. */
const algorithmByKeyType: Readonly<Record<string, Algorithm>> = {
  rsa: { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' },
  prime256v1: { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  secp384r1: { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' },
  secp521r1: { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' },
  ed25519: { name: 'Ed25519' },
};
const rsaMinBits = 2048;

/** Converts a CA key for WebCrypto. Throws a StartupError that names `label` if unsupported. */
export async function importSigningKey(key: KeyObject, label: string): Promise<Signer> {
  const { namedCurve, modulusLength: bits } = key.asymmetricKeyDetails ?? {};
  const type = namedCurve ?? key.asymmetricKeyType ?? 'unknown';
  const algorithm = algorithmByKeyType[type];
  if (algorithm === undefined || (bits !== undefined && bits < rsaMinBits)) {
    throw new StartupError(
      `${label} has the unsupported type ${type}${bits ? ` (${bits} bits)` : ''}; expected RSA ` +
        `with at least ${rsaMinBits} bits, P-256, P-384, P-521 or Ed25519`,
    );
  }
  const der = key.export({ type: 'pkcs8', format: 'der' });
  const signingKey = await webcrypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']);
  return { signingKey, signingAlgorithm: algorithm };
}
