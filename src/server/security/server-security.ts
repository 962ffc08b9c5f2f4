import { join } from 'node:path';
import { type Endpoint, type PeerAddress, parseAddress } from '../../common/addresses.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { startPolling } from '../../common/platform/polling.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { RecordContext } from '../../host/auth/propose-record.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { Denial } from '../../machines/auth/principal.ts';
import { getAuthState, isSerialRevoked } from '../../machines/auth/state.ts';
import { AccessRecord } from '../../security/access-record.ts';
import {
  describeCredentials,
  listCredentialConditions,
} from '../../security/credential-conditions.ts';
import { CredentialStore } from '../../security/credential-store.ts';
import type { Credentials } from '../../security/credentials.ts';
import { DenialLog, type DeniedRequest } from '../../security/denial-log.ts';
import { listCertificatesInUse } from '../../security/expiry.ts';
import { isSharedIdentity } from '../../security/identity.ts';
import { describeOpenRollout } from '../../security/listen-check.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import type { Caller } from '../../transport/generated/gossipraft/Caller.ts';
import type { SecurityStatus } from '../../transport/generated/gossipraft/SecurityStatus.ts';
import { listAdminAccessConditions } from './admin-access.ts';
import { CallerTracker } from './caller-tracker.ts';
import { listAddressConditions } from './certificate-address.ts';
import { fetchRevocations } from './fetch-revocations.ts';
import { listGatewayConditions } from './gateway-credentials.ts';
import { MemberCertificates } from './member-certificates.ts';
import { reportTokenUses } from './report-token-use.ts';
import { assertNoRequireMarker, updateRequireMarker } from './require-marker.ts';
import { RestoredRights } from './restored-rights.ts';
import { TokenUseTracker } from './token-use-tracker.ts';

type SecurityOptions = {
  readonly configuration: LoadedConfiguration;
  readonly dataRoot: string;
  readonly nodeId: string;
};

type SecurityContext = HostContext & RecordContext & { readonly callers: Iterable<Caller> };

const pollIntervalMs = 1000;

/** Owns a server's credentials, and reports on them in its log and status. */
export class ServerSecurity {
  readonly credentials: CredentialStore;
  readonly members: MemberCertificates;
  readonly callers = new CallerTracker();
  /** Undefined until `start`. */
  restoredRights: RestoredRights | undefined;
  readonly #directory: string;
  readonly #outputRoot: string;
  readonly #endpoint: Endpoint;
  readonly #eventLog: EventLog;
  readonly #denialLog = new DenialLog(line => this.#eventLog.log('warn', line));
  readonly #denialCounts = { unauthenticated: 0, permissionDenied: 0 };
  #tokenUses: TokenUseTracker | undefined;
  #stopPolling: (() => void) | undefined;

  /** Throws a StartupError if the credentials are missing or invalid. Writes nothing. */
  constructor(options: SecurityOptions, endpoint: Endpoint, eventLog: EventLog) {
    const { configuration, dataRoot, nodeId } = options;
    this.#directory = join(dataRoot, nodeId);
    this.#outputRoot = resolveOutputRoot(dataRoot, nodeId);
    this.#endpoint = endpoint;
    this.#eventLog = eventLog;
    if (!configuration.security) assertNoRequireMarker(this.#directory, configuration.path);
    this.credentials = new CredentialStore(configuration, {
      identity: { kind: 'server', name: nodeId },
      warn: message => eventLog.log('warn', message),
    });
    this.members = new MemberCertificates(
      { store: this.credentials, hasToken: false, isPeer: true },
      eventLog,
      this.#outputRoot,
    );
  }

  /** Call it with the data directory locked, before the first message can arrive. */
  start(context: SecurityContext, listPeers: () => readonly PeerAddress[]): void {
    const { credentials } = this;
    this.#onCredentialsChange(credentials.current, undefined);
    credentials.onChange((current, previous) => this.#onCredentialsChange(current, previous));
    this.members.start(context);
    this.restoredRights = this.#startRestoredRights(context, listPeers);
    context.conditions.addSource(() => this.#listConditions(context));
    this.#tokenUses = new TokenUseTracker(
      () => context.host.now(),
      uses => reportTokenUses(context, this.members, listPeers(), uses),
    );
    this.#stopPolling = startPolling(pollIntervalMs, () => {
      this.callers.closeRevoked(serial => isSerialRevoked(context.applyLoop.state.states, serial));
      void this.#tokenUses?.poll();
    });
  }

  /** Records a request that was served without a token or certificate. */
  recordAnonymous(hostAndPort: string): void {
    if (this.credentials.current.mode !== 'off') this.callers.recordAnonymous(hostAndPort);
  }

  recordTokenUse(id: string): void {
    this.#tokenUses?.record(id);
  }

  recordDenial(code: Denial['code'], request: DeniedRequest): void {
    this.#denialCounts[code] += 1;
    this.#denialLog.record(request);
  }

  describe(): SecurityStatus {
    const { mode, tls } = this.credentials.current;
    if (tls?.own === undefined) return { mode };
    const inUse = listCertificatesInUse(tls);
    const select = (wantedKind: string) => inUse.filter(({ kind }) => kind === wantedKind);
    return {
      mode,
      certificate: select('server')[0] ?? null,
      intermediates: select('intermediate'),
      rootFingerprint: tls.own.rootFingerprint,
      isRevoked: this.members.findRevocation(tls.own) !== undefined,
      authorities: select('ca').map(authority => ({
        ...authority,
        holders: this.callers.listHolders(authority.fingerprint),
      })),
      ...this.callers.describe(),
      denialsByReason: {
        ...this.#denialCounts,
        certificate: this.callers.invalidCertificateCount + this.members.refusalCount,
      },
    };
  }

  close(): void {
    this.#stopPolling?.();
    this.#denialLog.flush();
    this.restoredRights?.close();
    this.members.stop();
    this.credentials.close();
  }

  #startRestoredRights(
    context: SecurityContext,
    listPeers: () => readonly PeerAddress[],
  ): RestoredRights {
    const { members } = this;
    const record = new AccessRecord(
      () => [this.credentials.directory, this.#outputRoot],
      warning => this.#eventLog.log('warn', warning),
    );
    const fetchChanges = (peer: PeerAddress) =>
      fetchRevocations(peer, members, context.host.view().cluster);
    const listLostCertificates = () => members.listLostRevocations();
    const sources = { record, listPeers, fetchChanges, listLostCertificates };
    return new RestoredRights(context, sources, this.#eventLog);
  }

  #listConditions({ host, applyLoop, callers }: SecurityContext): ConditionReport[] {
    const { credentials, members } = this;
    const own = listCredentialConditions(
      {
        server: host.view().identity.id,
        isShared: isSharedIdentity(credentials.current.tls?.own?.identity),
      },
      describeCredentials(credentials),
    );
    if (credentials.current.mode === 'off') return own;
    const authState = getAuthState(applyLoop.state.states);
    // A follower's state may lack the newest tokens.
    const isLeader = host.view().role === 'leader';
    const { identity, config } = host.view();
    const address = config?.members.find(({ id }) => id === identity.id)?.address;
    return [
      ...own,
      ...(address
        ? listAddressConditions(identity.id, parseAddress(address).host, credentials)
        : []),
      ...members.listConditions(),
      ...listGatewayConditions(callers),
      ...(isLeader ? listAdminAccessConditions(authState, host.wallNow()) : []),
    ];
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
    const warning = describeOpenRollout(mode, this.#endpoint);
    if (warning !== undefined && mode !== previous?.mode) eventLog.log('warn', warning);
  }
}
