import type { Instance } from '../../machines/services/instance.ts';

/* What runs services on one machine: processes, containers, or nothing but the memory of a test. */

/** One start of an instance: whatever is told of it names both. */
export type Start = { readonly instance: string; readonly epoch: number };

/** What a driver is to run. */
export type Work = Start & {
  readonly deployment: string;
  readonly unit: string;
  readonly replica: number;
  /** As the deployment says it, in the driver's own words. */
  readonly content: string;
};

export type End = {
  /** It has done what it was to do. */
  readonly isSuccess: boolean;
  /** With what it ended, and what it had said last. */
  readonly message: string;
};

/** Something that runs. */
export type Running = {
  readonly addresses: Instance['addresses'];
  /** Resolves once nothing of it runs any more, for whatever reason. */
  readonly ended: Promise<End>;
  /** Asks it to end; what does not in its time of grace is killed. */
  stop(): void;
  kill(): void;
  /** Undefined while nothing can be said; else what is wrong with it, or '' when it is well. */
  check(): Promise<string | undefined>;
};

export type Driver = {
  /** Undefined when it can run something here; else why not. */
  problem(): Promise<string | undefined>;
  /** What runs it, for people: asked when there is no problem. */
  version(): Promise<string>;
  /**
   * All that runs here for this cluster and node, whoever has started it. Rejects when that cannot
   * be told now.
   */
  found(): Promise<readonly (Start & Running)[]>;
  /**
   * Rejects when it cannot be started, or is unwanted before it was; nothing of it runs then. From
   * the call on `found` knows it: the agent may die meanwhile.
   */
  start(work: Work, isUnwanted: AbortSignal): Promise<Running>;
};
