/** Timeout for each cluster request of a CLI command, including retries. */
export const commandTimeoutMs = 5000;
