/** Whether an instance has exited successfully and is not restarted. */
export const hasCompleted = (instance: { readonly state: string; readonly message: string }) =>
  // Every driver reports a successful exit like this, after the service's name in a larger unit.
  instance.state === 'stopped' && /^(\S+: )?exit code 0\b/.test(instance.message);

/** Returns the state of an instance as the CLI and the console show it. */
export const describeInstanceState = (instance: Parameters<typeof hasCompleted>[0]): string =>
  hasCompleted(instance) ? 'completed' : instance.state;

/** A deployment has the first of these states that any of its services has. */
export const serviceStates = [
  /** An instance has failed three times in a row. */
  'crashing',
  /** No server can run an instance. */
  'unplaced',
  /** Fewer replicas are healthy than wanted, for another reason. */
  'degraded',
  /** The last update has failed. The replicas are healthy. */
  'paused',
  'updating',
  'starting',
  'healthy',
  'completed',
  /** Scaled to zero. */
  'idle',
] as const;
export type ServiceState = (typeof serviceStates)[number];
