import { existsSync } from 'node:fs';
import { system } from '../../../common/platform/system.ts';
import { Thread } from '../../../common/platform/thread.ts';
import type { BackendAddress } from '../backend/backend.ts';
import type { RenewerCommand, RenewerMessage } from './lease-renewer.ts';
import { embeddedThreadSource } from './lease-renewer-source.ts';

/** A message to the thread. Each worker has its own channel, because tokens are per cluster. */
export type ThreadRequest = { readonly channel: number } & (
  | { readonly type: 'open'; readonly address: BackendAddress }
  | { readonly type: 'command'; readonly command: RenewerCommand }
  | { readonly type: 'close' }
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

/** A thread that hangs must be replaced before the default lease ends. Its start counts too. */
const [pingIntervalMs, threadTimeoutMs] = [2000, 15_000];

type RenewalThread = Thread<ThreadRequest | 'ping', void, ThreadReply>;
type Running = { readonly thread: RenewalThread; readonly listeners: Map<number, ChannelListener> };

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
  const post = (request: ThreadRequest): void => running.thread.post(request);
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
  if (listeners.size > 0) return thread.post({ channel, type: 'close' });
  if (shared === running) shared = undefined;
  await thread.stop();
}

function start(): Running {
  const listeners = new Map<number, ChannelListener>();
  const thread = createThread(reply => {
    const listener = listeners.get(reply.channel);
    if ('message' in reply) return listener?.onMessage(reply.message);
    closeChannel(running, reply.channel).catch(() => undefined);
    return listener?.onFailure(reply.failure);
  });
  const running: Running = { thread, listeners };
  const ping = (): void => void thread.request('ping').catch(() => undefined);
  const timer = system.setInterval(ping, pingIntervalMs);
  void thread.exited.then(failure => {
    system.clearTimeout(timer);
    if (shared === running) shared = undefined;
    const orphans = [...listeners.values()];
    listeners.clear();
    for (const { onFailure } of orphans) onFailure(failure);
  });
  return running;
}

/** A bundle does not contain the thread's file, so it runs the embedded copy. */
function createThread(onEvent: (reply: ThreadReply) => void): RenewalThread {
  const settings = { timeoutMs: threadTimeoutMs, onEvent };
  // `import.meta.url` is undefined in a CommonJS bundle.
  const base: string | undefined = import.meta.url;
  const file = base === undefined ? undefined : new URL('./lease-renewer-thread.js', base);
  // A thread inherits `--input-type`, with which Node.js refuses to run a file.
  const acceptsFiles = !process.execArgv.some(flag => flag.startsWith('--input-type'));
  if (acceptsFiles && file?.protocol === 'file:' && existsSync(file))
    return new Thread(file, settings);
  return new Thread(embeddedThreadSource, { ...settings, eval: true, execArgv: [] });
}
