import { X509Certificate } from 'node:crypto';
import {
  type ChannelCredentials,
  type Client,
  type ClientOptions,
  credentials,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import { type CertificateInfo, describeCertificate } from '../../security/certificates.ts';
import { clientTlsOptions, shouldDialTls } from '../../security/client-tls.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { getDialMaterial, type TlsMaterial } from '../../security/credentials.ts';
import { type CallerConnection, findOwnerError } from '../../security/owner-check.ts';
import { describeTlsError } from '../../security/tls-errors.ts';
import { channelOptions, clientSilenceMs } from './channel-options.ts';
import { closeWhenDead } from './dead-connections.ts';
import { handshakeTimeoutMs, superviseHandshakes } from './handshakes.ts';
import { hookConnections } from './internals.ts';
import { repeatCancel } from './repeat-cancel.ts';
import { tlsRequiredMessage } from './tls-required.ts';

/**
 * The credentials for outgoing connections. A caller with a token already uses TLS in security mode
 * `accept`, where other callers still use plaintext.
 */
export type DialCredentials = {
  readonly store: CredentialStore;
  readonly hasToken: boolean;
  /** Set for the connections of a server to its peers. */
  readonly isPeer?: boolean;
};

const clientOptions = { ...channelOptions, interceptors: [repeatCancel] };
const lastTlsMaterial = new WeakMap<DialCredentials, TlsMaterial>();

/** Whether a channel that is created now uses TLS. */
export const isDialingTls = (dial: DialCredentials | undefined): boolean =>
  selectTls(dial) !== undefined;

/**
 * Returns why a server does not accept the account at the other end of a plaintext connection as a
 * peer. A peer can supply log entries, and so deploy, whichever side has connected. A server without
 * services checks too: it passes its entries on, and may run services after a restart.
 */
export const findPeerAccountError = (
  dial: DialCredentials | undefined,
  connection: CallerConnection,
): string | undefined =>
  dial?.isPeer === true
    ? findOwnerError(dial.store, connection, 'run a peer of this server')
    : undefined;

/**
 * Calls `run` whenever the TLS settings for outgoing connections change, so that channels can be
 * reopened. Returns an unsubscribe function.
 */
export function onDialChange(
  dial: DialCredentials | undefined,
  run: () => void,
): (() => void) | undefined {
  let selectedTls = selectTls(dial);
  return dial?.store.onChange(() => {
    const previousTls = selectedTls;
    selectedTls = selectTls(dial);
    if (selectedTls !== previousTls) run();
  });
}

/**
 * Returns the settings for a channel to the named server. A TLS channel never falls back to
 * plaintext. `checkCertificate` receives each verified certificate, and may return a reason to
 * reject it.
 */
export function prepareChannel(
  server: string,
  dial: DialCredentials | undefined,
  checkCertificate?: (certificate: CertificateInfo) => string | undefined,
): [ChannelCredentials, ClientOptions] {
  const tlsMaterial = selectTls(dial);
  if (tlsMaterial === undefined)
    return [watchConnections(credentials.createInsecure(), dial), clientOptions];
  const options = clientTlsOptions(tlsMaterial, { kind: 'server', name: server });
  const tlsCredentials = credentials.createFromSecureContext(options.secureContext, {
    rejectUnauthorized: true,
    checkServerIdentity: (host, certificate) => {
      const identityError = options.checkServerIdentity(host, certificate);
      if (identityError !== undefined) return identityError;
      const reason = checkCertificate?.(describeCertificate(new X509Certificate(certificate.raw)));
      return reason === undefined ? undefined : new Error(reason);
    },
  });
  superviseHandshakes(tlsCredentials);
  return [
    watchConnections(tlsCredentials),
    { ...clientOptions, 'grpc.ssl_target_name_override': options.servername },
  ];
}

function watchConnections(
  channelCredentials: ChannelCredentials,
  plaintextDial?: DialCredentials,
): ChannelCredentials {
  hookConnections(channelCredentials, () => ({
    async connect(socket, secure) {
      const accountError = findPeerAccountError(plaintextDial, socket);
      if (accountError !== undefined) {
        socket.destroy();
        throw new Error(accountError);
      }
      const result = await secure(socket);
      closeWhenDead(socket, clientSilenceMs);
      return result;
    },
    close: () => undefined,
  }));
  return channelCredentials;
}

/** Explains a call that failed because of TLS. Returns undefined for any other status. */
export function describeTlsFailure({ code, details }: StatusObject): string | undefined {
  if (code !== status.UNAVAILABLE) return undefined;
  return details === tlsRequiredMessage ? details : describeTlsError(details);
}

/**
 * Sends a health check to find out whether the TLS handshake fails, and reports the cause. Calls
 * made with `waitForReady` never surface that error.
 */
export function probeTls(client: Client, report: (failure: string) => void): void {
  const passThrough = (bytes: Buffer): Buffer => bytes;
  const options = { deadline: Date.now() + handshakeTimeoutMs };
  const method = '/grpc.health.v1.Health/Check';
  client.makeUnaryRequest(method, passThrough, passThrough, Buffer.alloc(0), options, error => {
    const failure = error && describeTlsFailure(error);
    if (failure) report(failure);
  });
}

function selectTls(dial: DialCredentials | undefined): TlsMaterial | undefined {
  if (dial === undefined) return undefined;
  const { mode } = dial.store.current;
  const tlsMaterial = getDialMaterial(dial.store.current);
  if (!dial.hasToken) return shouldDialTls(mode) ? tlsMaterial : undefined;
  if (tlsMaterial !== undefined) lastTlsMaterial.set(dial, tlsMaterial);
  // Keep using TLS if security is switched off, or the token would travel in plaintext.
  return lastTlsMaterial.get(dial);
}
