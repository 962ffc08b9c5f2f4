import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';

export type Timer = {
  /** Lets the process exit while the timer is pending. */
  unref(): Timer;
  ref(): Timer;
  /** Starts the delay again. */
  refresh(): Timer;
};

/** The clocks, timers and randomness of clients and of the servers' RPC handlers. */
export type System = {
  /** Monotonic time in milliseconds. */
  now(): number;
  /** Milliseconds since 1970. This clock can jump, so deadlines use `now`. */
  wallNow(): number;
  setTimeout(run: () => unknown, delayMs: number): Timer;
  setInterval(run: () => void, intervalMs: number): Timer;
  /** Cancels a timer of either kind. */
  clearTimeout(timer: Timer | undefined): void;
  setImmediate(run: () => unknown): void;
  nextTick(run: () => void): void;
  /** Returns a number in [0, 1). It is not for secrets. */
  random(): number;
  randomUUID(): string;
  /** Names this process for operators, as `hostname/pid`. */
  getProcessName(): string;
};

/**
 * The timers and the monotonic clock are those from when this module was loaded. An application's
 * tests may install fake ones later, which must neither end nor stall a request to a real cluster.
 */
export const system: Readonly<System> = {
  now: performance.now.bind(performance),
  // grpc-js and BullMQ compare such times with their own reading of `Date`, which may be a fake.
  wallNow: () => Date.now(),
  setTimeout,
  setInterval,
  clearTimeout: clearTimeout as System['clearTimeout'],
  setImmediate,
  nextTick: process.nextTick,
  random: Math.random,
  randomUUID,
  getProcessName: () => `${hostname()}/${process.pid}`,
};

/** Replaces members of `system` for the whole process. Returns a function that restores them. */
export function replaceSystem(replacement: Partial<System>): () => void {
  const original = { ...system };
  Object.assign(system, replacement);
  return () => void Object.assign(system, original);
}

export const wait = (delayMs: number): Promise<void> =>
  new Promise(resolve => system.setTimeout(resolve, delayMs));

/** Resolves in the next iteration of the event loop. */
export const nextTurn = (): Promise<void> => new Promise(resolve => system.setImmediate(resolve));
