import type { Writable } from 'node:stream';
import type { Instance } from '../../machines/services/instance.ts';

/* The driver interface. A driver runs services on one machine as processes, containers or mocks. */

/** Identifies one run of a service instance. `epoch` is a number that increases on each restart. */
export type RunId = { readonly instance: string; readonly epoch: number };

/** Everything a driver needs to start an instance. */
export type InstanceSpec = RunId & {
  readonly deployment: string;
  /** Name of the group of services that run together in this instance. */
  readonly unit: string;
  readonly replica: number;
  /** The specification of the instance's services, as JSON. Only the driver parses it. */
  readonly content: string;
  /** The version of the unit's specification. Without it, no image is pinned. */
  readonly version?: number;
  /** By service, the ID of the image to run. Defaults to the image that its name refers to. */
  readonly imageIds?: ReadonlyMap<string, string>;
  /** For each volume in `content`, the copy to mount. Defaults to the replica's first copy. */
  readonly volumeCopies?: ReadonlyMap<string, string>;
};

export type ExitResult = {
  /** Whether the instance completed successfully. */
  readonly isSuccess: boolean;
  /** The exit reason, followed by the last lines of the log. */
  readonly message: string;
};

export type TerminalSize = { readonly rows: number; readonly columns: number };

/** A command to run beside a service, with its environment, user and working directory. */
export type ExecSpec = {
  readonly service: string;
  readonly command: readonly string[];
  /** Requests a terminal of this size. A driver that has no terminals ignores it. */
  readonly terminal?: TerminalSize | undefined;
};

export type ExecOutput = { readonly stream: 'stdout' | 'stderr'; readonly data: Buffer };

export type RunningCommand = {
  readonly stdin: Writable;
  readonly output: AsyncIterable<ExecOutput>;
  /** Present if the command has a terminal. */
  readonly resize?: ((size: TerminalSize) => void) | undefined;
  /** Returns the exit code. Call it once `output` has ended. */
  waitForExit(): Promise<number>;
  /** Disconnects from the command, and kills it if the driver can. */
  close(): void;
};

/** A handle to a running instance. */
export type RunningInstance = {
  readonly addresses: Instance['addresses'];
  /** Resolves once every process or container of the instance has exited, for any reason. */
  readonly ended: Promise<ExitResult>;
  /** Requests a graceful stop, and kills the instance after its grace period. */
  stop(): void;
  kill(): void;
  /**
   * Stops monitoring the instance and copying its output, because another agent adopts it. `ended` then
   * stays pending. Absent if no other agent can adopt it.
   */
  release?(): void;
  /** Returns '' if healthy, undefined if not yet known, or else the reason for the failure. */
  check(): Promise<string | undefined>;
  /** Starts a command beside one of the services. Absent if the driver runs no commands. */
  exec?(spec: ExecSpec): Promise<RunningCommand>;
};

export type Driver = {
  /** Returns the reason the driver is unavailable, or undefined if it can run instances. */
  checkAvailability(): Promise<string | undefined>;
  /** Returns the runtime's name and version for display. Called only if the driver is available. */
  version(): Promise<string>;
  /**
   * Lists the running instances of this cluster and node, including those started by earlier
   * agents. Rejects if the list cannot be determined at the moment.
   */
  listRunning(): Promise<readonly (RunId & RunningInstance)[]>;
  /**
   * Starts an instance. Rejects if the start fails or is aborted, leaving nothing running. From the
   * moment of the call, `listRunning` must be able to find the instance, because the agent may
   * crash during the start.
   */
  start(spec: InstanceSpec, signal: AbortSignal): Promise<RunningInstance>;
};

/** What the monitor of a released instance waits for. */
export const waitForever = (): Promise<never> => new Promise(() => undefined);
