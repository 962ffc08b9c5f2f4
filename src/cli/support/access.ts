import { resolve } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { startPolling } from '../../common/platform/polling.ts';
import { readTextFile } from '../../common/platform/read-file.ts';
import { followCaFile, readCaFile, type Trust } from '../../security/ca-file.ts';
import { parseToken } from '../../security/token.ts';
import { takeEnvironmentToken, tokenEnvVariable } from './environment-token.ts';
import { printNotice } from './print.ts';

/** The values of `--token-file` and `--ca`. Both are file paths. */
export type AccessOptions = { readonly tokenFile?: string; readonly ca?: string };
/** The options of every command that talks to a cluster. `url`, if set, replaces `config`. */
export type ClientOptions = AccessOptions & {
  readonly config: string;
  readonly url?: string | undefined;
  readonly json?: boolean;
};

/** Reads a command's token and CA bundle (PEM). Throws a StartupError if either is invalid. */
export function readAccessOptions({ tokenFile, ca }: AccessOptions): Trust & { token?: string } {
  const text = tokenFile === undefined ? takeEnvironmentToken() : readTextFile(tokenFile);
  return {
    ...(text !== undefined && { token: requireToken(text, tokenFile ?? tokenEnvVariable) }),
    ...(ca !== undefined && readTrust(ca)),
  };
}

const caPollIntervalMs = 1000;
/** A command may connect several times, and must not fail later on a file that is being replaced. */
const caFollowers = new Map<string, () => Trust>();

/** Connections follow the file by themselves. This also polls it, to warn of an invalid change. */
function readTrust(file: string): Trust {
  const path = resolve(file);
  let follow = caFollowers.get(path);
  if (follow === undefined) {
    follow = followCaFile(readCaFile(file), message => printNotice(`warning: ${message}`));
    caFollowers.set(path, follow);
    startPolling(caPollIntervalMs, follow);
  }
  return follow();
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
