import { join } from 'node:path';
import { type Endpoint, formatAddress, isLoopback } from '../../common/addresses.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { CertificateInfo } from '../../security/certificates.ts';
import { CredentialStore } from '../../security/credential-store.ts';
import type { Credentials } from '../../security/credentials.ts';
import { monitorExpiry } from '../../security/expiry.ts';
import type { SecurityStatus } from '../../transport/generated/gossipraft/SecurityStatus.ts';
import { CallerTracker } from './caller-tracker.ts';
import { MemberCertificates } from './member-certificates.ts';
import { assertNoRequireMarker, updateRequireMarker } from './require-marker.ts';

type SecurityOptions = {
  readonly configuration: LoadedConfiguration;
  readonly dataRoot: string;
  readonly nodeId: string;
};

/** Owns a server's credentials, and reports on them in its log and status. */
export class ServerSecurity {
  readonly credentials: CredentialStore;
  readonly members: MemberCertificates;
  readonly callers = new CallerTracker();
  readonly #directory: string;
  readonly #endpoint: Endpoint;
  readonly #eventLog: EventLog;
  #stopExpiryWarnings: (() => void) | undefined;

  /** Throws a StartupError if the credentials are missing or invalid. Writes nothing. */
  constructor(options: SecurityOptions, endpoint: Endpoint, eventLog: EventLog) {
    const { configuration, dataRoot, nodeId } = options;
    this.#directory = join(dataRoot, nodeId);
    this.#endpoint = endpoint;
    this.#eventLog = eventLog;
    if (!configuration.security) assertNoRequireMarker(this.#directory, configuration.path);
    this.credentials = new CredentialStore(configuration, {
      identity: { kind: 'server', name: nodeId },
      warn: message => eventLog.log('warn', message),
    });
    this.members = new MemberCertificates(this.credentials, eventLog);
  }

  /** Call it with the data directory locked, before the first message can arrive. */
  start(context: HostContext): void {
    const { credentials } = this;
    this.#onCredentialsChange(credentials.current, undefined);
    credentials.onChange((current, previous) => this.#onCredentialsChange(current, previous));
    this.#stopExpiryWarnings = monitorExpiry(credentials, text => this.#eventLog.log('warn', text));
    this.members.start(context);
  }

  /** Records a request that was served without a token or certificate. */
  recordAnonymous(hostAndPort: string): void {
    if (this.credentials.current.mode !== 'off') this.callers.recordAnonymous(hostAndPort);
  }

  describe(): SecurityStatus {
    const { mode, tls } = this.credentials.current;
    if (tls?.own === undefined) return { mode };
    return {
      mode,
      certificate: summarizeCertificate(tls.own),
      rootFingerprint: tls.own.rootFingerprint,
      isRevoked: this.members.findRevocation(tls.own) !== undefined,
      authorities: tls.authorities.map(authority => ({
        ...summarizeCertificate(authority),
        holders: this.callers.listHolders(authority.fingerprint),
      })),
      ...this.callers.describe(),
    };
  }

  close(): void {
    this.members.stop();
    this.#stopExpiryWarnings?.();
    this.credentials.close();
  }

  #onCredentialsChange({ mode, tls }: Credentials, previous: Credentials | undefined): void {
    const eventLog = this.#eventLog;
    try {
      updateRequireMarker(this.#directory, mode);
    } catch (error) {
      eventLog.log('error', `cannot record the security mode in ${this.#directory}: ${error}`);
    }
    if (tls?.own !== undefined && tls !== previous?.tls) {
      const trustedSubjects = tls.authorities.map(({ subject }) => `"${subject}"`).join(', ');
      eventLog.log(
        'info',
        `loaded the certificate ${tls.own.serial}; trusted CAs: ${trustedSubjects}`,
      );
    }
    if (mode !== (previous?.mode ?? 'off')) eventLog.log('info', `the security mode is "${mode}"`);
    if (mode === previous?.mode || mode === 'require' || isLoopback(this.#endpoint.host)) return;
    eventLog.log(
      'warn',
      `${formatAddress(this.#endpoint)} is not a loopback address and the security mode is ` +
        `"${mode}": any host that can reach it has full control of the cluster; see ` +
        'docs/operations/security.md',
    );
  }
}

/** Selects the public fields. The server's own certificate object also holds its private key. */
const summarizeCertificate = ({ subject, serial, fingerprint, expiresAtMs }: CertificateInfo) => ({
  subject,
  serial,
  fingerprint,
  expiresAtMs,
});
