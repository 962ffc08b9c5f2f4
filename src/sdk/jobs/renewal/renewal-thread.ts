import { existsSync } from 'node:fs';
import { Worker as Thread } from 'node:worker_threads';
import type { BackendAddress } from '../backend/backend.ts';
import type { RenewerCommand, RenewerMessage } from './lease-renewer.ts';
import { embeddedThreadSource } from './lease-renewer-source.ts';

/** A message to the thread. Each worker has its own channel, because tokens are per cluster. */
export type ThreadRequest = { readonly channel: number } & (
  | { readonly type: 'open'; readonly address: BackendAddress }
  | { readonly type: 'command'; readonly command: RenewerCommand }
  | { readonly type: 'close' | 'exit' }
);
export type ThreadReply = { readonly channel: number } & (
  | { readonly message: RenewerMessage }
  | { readonly failure: string }
);

export type ChannelListener = {
  readonly onMessage: (message: RenewerMessage) => void;
  /** The thread has stopped, or cannot serve this channel. The channel is closed. */
  readonly onFailure: (cause: unknown) => void;
};
export type RenewalChannel = {
  send(command: RenewerCommand): void;
  close(): Promise<void>;
};

type Running = { readonly thread: Thread; readonly listeners: Map<number, ChannelListener> };

/** The thread that all workers share. It runs while at least one channel is open. */
let shared: Running | undefined;
let channelCount = 0;

/** Opens a channel to the lease renewal thread, and starts the thread if needed. May throw. */
export function openRenewalChannel(
  address: BackendAddress,
  listener: ChannelListener,
): RenewalChannel {
  // Fail before starting a thread that no channel would ever stop.
  structuredClone(address);
  shared ??= start();
  const running = shared;
  channelCount += 1;
  const channel = channelCount;
  const post = (request: ThreadRequest): void => running.thread.postMessage(request);
  post({ channel, type: 'open', address });
  running.listeners.set(channel, listener);
  return {
    send: command => post({ channel, type: 'command', command }),
    close: () => closeChannel(running, channel),
  };
}

async function closeChannel(running: Running, channel: number): Promise<void> {
  const { thread, listeners } = running;
  if (!listeners.delete(channel)) return;
  if (listeners.size > 0)
    return thread.postMessage({ channel, type: 'close' } satisfies ThreadRequest);
  if (shared === running) shared = undefined;
  // The thread ends itself, because `terminate()` could interrupt it while it loads a module.
  await new Promise(resolve => {
    thread.once('exit', resolve);
    thread.postMessage({ channel, type: 'exit' } satisfies ThreadRequest);
  });
}

function start(): Running {
  const running: Running = { thread: createThread(), listeners: new Map() };
  const { thread, listeners } = running;
  let failure: unknown;
  thread.on('message', (reply: ThreadReply) => {
    const listener = listeners.get(reply.channel);
    if ('message' in reply) return listener?.onMessage(reply.message);
    closeChannel(running, reply.channel).catch(() => undefined);
    return listener?.onFailure(reply.failure);
  });
  thread.on('error', error => {
    failure = error;
  });
  thread.once('exit', code => {
    if (shared === running) shared = undefined;
    const orphans = [...listeners.values()];
    listeners.clear();
    for (const { onFailure } of orphans) onFailure(failure ?? `exit code ${code}`);
  });
  return running;
}

/** A bundle does not contain the thread's file, so it runs the embedded copy. */
function createThread(): Thread {
  // `import.meta.url` is undefined in a CommonJS bundle.
  const base: string | undefined = import.meta.url;
  const file = base === undefined ? undefined : new URL('./lease-renewer-thread.js', base);
  // A thread inherits `--input-type`, with which Node.js refuses to run a file.
  const acceptsFiles = !process.execArgv.some(flag => flag.startsWith('--input-type'));
  if (acceptsFiles && file?.protocol === 'file:' && existsSync(file)) return new Thread(file);
  return new Thread(embeddedThreadSource, { eval: true, execArgv: [] });
}
