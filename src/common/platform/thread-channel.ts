/*
 * Every thread gets a channel of its own. Others post on its `parentPort` too: under `node --watch`,
 * Node.js reports each loaded module there.
 */
import {
  MessageChannel,
  type MessagePort,
  Worker,
  type WorkerOptions,
  workerData,
} from 'node:worker_threads';

export type ThreadOptions = Pick<WorkerOptions, 'eval' | 'execArgv' | 'resourceLimits'> & {
  /** The thread gets a copy from `joinParent`. */
  readonly data?: unknown;
};

export type StartedThread = { readonly worker: Worker; readonly port: MessagePort };

export function startThread(
  source: URL | string,
  { data, ...options }: ThreadOptions,
): StartedThread {
  const { port1, port2 } = new MessageChannel();
  const worker = new Worker(source, {
    ...options,
    workerData: { port: port2, data },
    transferList: [port2],
  });
  return { worker, port: port1 };
}

/** Returns the other end of the channel, within the thread. */
export const joinParent = <Data>(): { readonly port: MessagePort; readonly data: Data } =>
  workerData;
