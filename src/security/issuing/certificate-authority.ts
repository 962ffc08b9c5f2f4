import { dayMs } from '../../common/units.ts';
import { backdateMs } from '../certificates.ts';
import 'reflect-metadata';
import {
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  type X509Certificate,
} from 'node:crypto';
import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type JsonGeneralName,
  KeyUsageFlags,
  KeyUsagesExtension,
  X509Certificate as ParsedCertificate,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { canonicalHost } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import {
  findTrustPath,
  findValidityError,
  formatCertificates,
  formatName,
  type KeyPair,
  parseCertificates,
  parsePrivateKey,
} from '../certificates.ts';
import { type Identity, identityUri } from '../identity.ts';
import { importSigningKey, type Signer } from './signing-key.ts';

export type IssueOptions = {
  /**
   * Host names and IP addresses at which HTTPS clients reach the holder, besides loopback. Ignored
   * for user certificates.
   */
  readonly hosts?: readonly string[] | undefined;
  /** Days until expiry, capped at the CA's own expiry. Defaults to 3650. */
  readonly days?: number | undefined;
};

const caValidityDays = 7300;
const defaultValidityDays = 3650;

/** Issues certificates. Importing this file takes about 0.4 s, so servers must not load it. */
export class CertificateAuthority {
  /** The CA's certificate and its issuers, root last. */
  readonly chain: readonly X509Certificate[];
  readonly #certificate: ParsedCertificate;
  readonly #key: KeyObject;
  readonly #signer: Signer;

  private constructor(chain: readonly X509Certificate[], key: KeyObject, signer: Signer) {
    this.chain = chain;
    this.#certificate = new ParsedCertificate(formatCertificates(chain.slice(0, 1)));
    this.#key = key;
    this.#signer = signer;
  }

  /** Creates a self-signed ECDSA P-256 CA that is valid for 20 years. */
  static async create(clusterName: string): Promise<CertificateAuthority> {
    const { publicKey, privateKey } = generateKeys();
    // The random part tells the old and the new CA apart during a rotation.
    const label = clusterName.replaceAll(/[^\w.-]/g, '-').slice(0, 48);
    const name = `CN=${label} CA ${randomBytes(4).toString('hex')}`;
    const signer = await importSigningKey(privateKey, 'the CA key');
    const certificate = await X509CertificateGenerator.create({
      ...signer,
      ...buildValidityPeriod(Date.now() + caValidityDays * dayMs),
      subject: name,
      issuer: name,
      publicKey,
      extensions: [
        new BasicConstraintsExtension(true, 0, true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
        await SubjectKeyIdentifierExtension.create(publicKey),
      ],
    });
    const chain = parseCertificates(certificate.toString('pem'), name);
    return new CertificateAuthority(chain, privateKey, signer);
  }

  /**
   * Loads the CA in the bundle whose certificate matches the key. `labels` are the names of the
   * bundle and the key in error messages.
   */
  static async load(
    bundlePem: string,
    keyPem: string,
    labels = { cert: 'the CA bundle', key: 'the CA key' },
  ): Promise<CertificateAuthority> {
    const bundle = parseCertificates(bundlePem, labels.cert);
    const key = parsePrivateKey(keyPem, labels.key);
    const certificate = bundle.findLast(candidate => candidate.checkPrivateKey(key));
    if (certificate === undefined) {
      throw new StartupError(`${labels.key} is not the key of any certificate in ${labels.cert}`);
    }
    const name = `${labels.cert}: "${formatName(certificate.subject)}"`;
    if (!certificate.ca) {
      throw new StartupError(`${name} is not a CA; expected CA:TRUE and the usage keyCertSign`);
    }
    const chain = findTrustPath([certificate], bundle);
    if (chain === undefined) {
      throw new StartupError(`${name} is an intermediate CA; append its issuers up to the root`);
    }
    const error = findValidityError(chain);
    if (error !== undefined) throw new StartupError(`${labels.cert}: ${error}`);
    return new CertificateAuthority(chain, key, await importSigningKey(key, labels.key));
  }

  /** The CA's certificate and its issuers in PEM format. */
  get pem(): string {
    return formatCertificates(this.chain);
  }

  exportKey(): string {
    return formatKey(this.#key);
  }

  /** Creates a key and a certificate, which is followed by any intermediate CAs. */
  async issue(identity: Identity, options: IssueOptions = {}): Promise<KeyPair> {
    const { hosts = [], days = defaultValidityDays } = options;
    const { publicKey, privateKey } = generateKeys();
    const isListener = identity.kind !== 'user';
    const caExpiries = this.chain.map(({ validTo }) => Date.parse(validTo));
    const caKeyId = this.#certificate.getExtension(SubjectKeyIdentifierExtension)?.keyId;
    const certificate = await X509CertificateGenerator.create({
      ...this.#signer,
      ...buildValidityPeriod(Math.min(Date.now() + days * dayMs, ...caExpiries)),
      subject: `OU=${identity.kind}, CN=${identity.name}`,
      issuer: this.#certificate.subjectName,
      publicKey,
      extensions: [
        new BasicConstraintsExtension(false, undefined, true),
        new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
        new ExtendedKeyUsageExtension([
          ExtendedKeyUsage.clientAuth,
          ...(isListener ? [ExtendedKeyUsage.serverAuth] : []),
        ]),
        new SubjectAlternativeNameExtension([
          { type: 'url', value: identityUri(identity) },
          ...(isListener ? toHostAltNames(hosts) : []),
        ]),
        await SubjectKeyIdentifierExtension.create(publicKey),
        caKeyId === undefined
          ? await AuthorityKeyIdentifierExtension.create(this.#certificate.publicKey)
          : new AuthorityKeyIdentifierExtension(caKeyId),
      ],
    });
    const cert = `${certificate.toString('pem')}\n${formatCertificates(this.chain.slice(0, -1))}`;
    return { cert, key: formatKey(privateKey) };
  }
}

function generateKeys() {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const der = new Uint8Array(publicKey.export({ type: 'spki', format: 'der' }));
  return { publicKey: der, privateKey };
}

const formatKey = (key: KeyObject): string =>
  key.export({ type: 'pkcs8', format: 'pem' }).toString();

const buildValidityPeriod = (expiresAtMs: number) => ({
  notBefore: new Date(Math.min(Date.now(), expiresAtMs) - backdateMs),
  notAfter: new Date(expiresAtMs),
});

function toHostAltNames(hosts: readonly string[]): JsonGeneralName[] {
  const hostsWithoutZoneIds = hosts.map(host => canonicalHost(host.replace(/%.*/, '')));
  return [...new Set([...hostsWithoutZoneIds, 'localhost', '127.0.0.1', '::1'])].map(host =>
    isIP(host) ? { type: 'ip', value: host } : { type: 'dns', value: domainToASCII(host) || host },
  );
}
