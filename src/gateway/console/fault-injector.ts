export const processActions = ['kill', 'pause', 'resume', 'restart'] as const;

export type ProcessState = 'running' | 'starting' | 'paused' | 'stopped';
export type ProcessAction = (typeof processActions)[number];
/** The names of two servers. */
export type Link = readonly [string, string];

/** Injects faults into the servers of a local cluster. Only `gossip-raft dev` has one. */
export type FaultInjector = {
  /** False on Windows, which has no SIGSTOP. */
  readonly canPause: boolean;
  listProcesses(): readonly { readonly id: string; readonly state: ProcessState }[];
  listCuts(): readonly Link[];
  control(server: string, action: ProcessAction): void;
  /** Drops, or stops dropping, all messages between two servers. */
  setCut(link: Link, isCut: boolean): void;
};
