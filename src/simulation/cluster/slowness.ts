/** How long a slow server's work takes. Simulated time does not otherwise pass while code runs. */
export type Slowness = {
  /** Each event of the consensus core blocks the process for this long. */
  readonly stepMs: number;
  /** A group of log writes takes one sync. A metadata write blocks the process for two. */
  readonly syncMs: number;
  /** Each applied entry blocks the process for this long. */
  readonly applyMs: number;
};

export const noSlowness: Slowness = { stepMs: 0, syncMs: 0, applyMs: 0 };
