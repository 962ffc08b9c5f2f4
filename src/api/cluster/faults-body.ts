/** The response of the fault injection routes below `/v1/dev/faults`. */
export type FaultsBody = {
  readonly servers: readonly {
    readonly id: string;
    readonly state: 'running' | 'starting' | 'paused' | 'stopped';
  }[];
  /** The two servers of each link that is cut. */
  readonly cuts: readonly (readonly [string, string])[];
};
