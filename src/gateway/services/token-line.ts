import { isLoopback } from '../../common/addresses.ts';
import { isSameSecret } from '../../common/platform/constant-time-equal.ts';
import type { SecurityMode } from '../../config/security-settings.ts';
import { parseToken } from '../../security/token.ts';

export type TokenPolicy = {
  readonly mode: SecurityMode;
  /** The listen address. */
  readonly host: string;
  /**
   * The shared secret from `workloads.gatewayToken`. It admits a sender without a user token,
   * except in security mode `require`.
   */
  readonly sharedToken: string | undefined;
  /** Whether the connection uses TLS or stays on this machine. */
  readonly isConfidential: boolean;
};

export type Submission = {
  readonly document: Uint8Array;
  /** A well-formed token that the servers must still verify. Undefined for an anonymous sender. */
  readonly userToken: string | undefined;
};

const lineMaxBytes = 1000;
export const tlsRequiredReason =
  'this port requires TLS from other machines; use "openssl s_client"';

/** Splits the `token …` line off a document sent over TCP, or returns the reason to reject it. */
export function splitTokenLine(text: Uint8Array, policy: TokenPolicy): Submission | string {
  const { mode, host, sharedToken, isConfidential } = policy;
  const [line = ''] = Buffer.from(text.subarray(0, lineMaxBytes)).toString().split('\n');
  const document = text.subarray(Buffer.byteLength(line) + 1);
  // `\s` also matches the byte order mark and the carriage return that a saved token file may
  // contain.
  const presentedToken = /^\s*token\s+(\S+)\s*$/.exec(line)?.[1];
  if (mode !== 'require') {
    if (sharedToken !== undefined && isSameSecret(line.trimEnd(), `token ${sharedToken}`)) {
      return { document, userToken: undefined };
    }
    const allowsAnonymous = sharedToken === undefined && isLoopback(host);
    if (allowsAnonymous && presentedToken === undefined)
      return { document: text, userToken: undefined };
  }
  if (presentedToken === undefined || parseToken(presentedToken) === undefined) {
    return `the first line must be "token …" with a ${mode === 'require' ? "user's" : 'valid'} token`;
  }
  if (mode === 'off') return "security is off on this server, so it cannot check a user's token";
  return isConfidential ? { document, userToken: presentedToken } : tlsRequiredReason;
}
