import { StartupError } from '../../common/errors/startup-error.ts';
import { formatCertificates, parseCertificates } from '../../security/certificates.ts';
import { parseToken } from '../../security/token.ts';
import { takeEnvironmentToken, tokenEnvVariable } from './environment-token.ts';
import { readBytes } from './read-text.ts';

/** The values of `--token-file` and `--ca`. Both are file paths. */
export type AccessOptions = { readonly tokenFile?: string; readonly ca?: string };
/** The options of every command that talks to a cluster. `url`, if set, replaces `config`. */
export type ClientOptions = AccessOptions & {
  readonly config: string;
  readonly url?: string | undefined;
  readonly json?: boolean;
};

/** Reads a command's token and CA bundle (PEM). Throws a StartupError if either is invalid. */
export function readAccessOptions({ tokenFile, ca }: AccessOptions): {
  token?: string;
  ca?: string;
} {
  const text = tokenFile === undefined ? takeEnvironmentToken() : readUnicodeFile(tokenFile);
  return {
    ...(text !== undefined && { token: requireToken(text, tokenFile ?? tokenEnvVariable) }),
    ...(ca !== undefined && { ca: formatCertificates(parseCertificates(readUnicodeFile(ca), ca)) }),
  };
}

/**
 * Reads a text file as UTF-8, or as UTF-16 if it has that byte order mark. Windows PowerShell
 * writes UTF-16 when output is redirected with `>`.
 */
function readUnicodeFile(file: string): string {
  const bytes = readBytes(file);
  const byteOrderMark = bytes.subarray(0, 2).toString('hex');
  return new TextDecoder({ fffe: 'utf-16le', feff: 'utf-16be' }[byteOrderMark] ?? 'utf-8').decode(
    bytes,
  );
}

/**
 * Returns the trimmed token, or throws if it is malformed. The error never quotes the input, which
 * may contain a secret.
 */
function requireToken(text: string, source: string): string {
  const token = text.trim();
  if (parseToken(token) !== undefined) return token;
  throw new StartupError(
    `${source} ${token === '' ? 'is empty' : 'does not contain a valid token'}; expected one ` +
      'line of 64 characters that starts with "grt_", as printed by "gossip-raft token create"',
  );
}

export const tokenAdvice = 'pass --token-file FILE or set GOSSIP_RAFT_TOKEN';
