export const tokenEnvVariable = 'GOSSIP_RAFT_TOKEN';

let cachedToken: string | undefined;

/**
 * Returns `GOSSIP_RAFT_TOKEN`, or undefined if it is unset or empty. The first call removes the
 * variable from the environment, so that no child process inherits it.
 */
export function takeEnvironmentToken(): string | undefined {
  cachedToken = process.env[tokenEnvVariable] || cachedToken;
  delete process.env[tokenEnvVariable];
  return cachedToken;
}

/** Hides a token or invitation that was passed in place of a file name, an ID or a flag. */
export const redactTokens = (message: string): string =>
  message.replace(/(grt_[0-9a-f]{16}_|\bgri_)[\w-]+/g, '$1[redacted]');
