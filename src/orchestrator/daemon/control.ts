import type { ChildProcess } from 'node:child_process';
import { on } from 'node:events';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import { isOwnMessage } from '../../common/platform/ipc-message.ts';
import { connectInFolder } from '../../common/platform/unix-socket.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { AgentEndpoint } from '../../machines/services/node.ts';

/*
 * The messages that control an agent. The server that has spawned it uses Node.js's IPC channel. A
 * later server, and the agent's successor, connect to a socket in its directory and send lines of
 * JSON. They may run a newer release, so `attach`, `release` and `drain` must stay compatible.
 */

export const controlSocketName = '.control.sock';
/** The agent's stdout and stderr, which its current server copies to its own stderr. */
export const agentLogName = '.agent.log';

export type AgentSettings = LoadedConfiguration & {
  /** The process that runs this server as part of a local cluster, if there is one. */
  readonly launcherPid: number | undefined;
};

/** `fingerprint` identifies everything that a running agent cannot change: its code and settings. */
type ServerState = { readonly fingerprint: string; readonly allow: Workloads['allow'] };

export type ToAgent =
  | { readonly type: 'start'; readonly settings: AgentSettings; readonly fingerprint: string }
  /** The agent closes the connection if its fingerprint differs. */
  | ({ readonly type: 'attach' } & ServerState)
  | ({ readonly type: 'update' } & ServerState)
  /** `stopsAll` is set if no server will follow this one. */
  | { readonly type: 'stop'; readonly stopsAll: boolean }
  /** The agent gives up its instances, and sends its listeners to the named socket in its directory. */
  | { readonly type: 'release'; readonly socketName: string }
  /** The agent stops listening, and exits once its connections have ended. */
  | { readonly type: 'drain' };

export type DriverProblem = { readonly driver: string; readonly problem: string };

export type FromAgent =
  | { readonly type: 'heartbeat'; readonly driverProblems: readonly DriverProblem[] }
  | { readonly type: 'stopped' }
  /** `keys` identifies the listeners, in the order in which they were sent. */
  | {
      readonly type: 'released';
      readonly keys: readonly string[];
      readonly endpoint: AgentEndpoint | undefined;
    }
  | { readonly type: 'draining' };

export type Channel<Received, Sent> = {
  /** Returns the next message, or undefined once the channel has closed. */
  receive(): Promise<Received | undefined>;
  /** Resolves when the message is written, or cannot be. */
  send(message: Sent): Promise<void>;
  close(): void;
};
export type ChannelToAgent = Channel<FromAgent, ToAgent>;
export type ChannelFromAgent = Channel<ToAgent, FromAgent>;

export function openSocketChannel<Received, Sent>(socket: Socket): Channel<Received, Sent> {
  const reader = createInterface({ input: socket.on('error', () => undefined) });
  socket.once('close', () => reader.close());
  const lines = reader.on('error', () => undefined)[Symbol.asyncIterator]();
  return {
    receive: () =>
      lines
        .next()
        .then(({ done, value }) => (done ? undefined : (JSON.parse(value) as Received)))
        .catch(() => undefined),
    send: message =>
      new Promise(resolve => socket.write(`${JSON.stringify(message)}\n`, () => resolve())),
    close: () => socket.destroy(),
  };
}

export function openIpcChannel<Received extends { readonly type: string }, Sent extends object>(
  peer: ChildProcess | NodeJS.Process,
): Channel<Received, Sent> {
  const messages = on(peer, 'message', { close: ['disconnect'] });
  return {
    async receive() {
      for (;;) {
        const { done, value } = await messages.next().catch(() => ({ done: true, value: [] }));
        if (done) return undefined;
        if (isOwnMessage<Received>(value[0])) return value[0];
      }
    },
    // `send` is undefined if the spawn has failed.
    send: message =>
      new Promise(resolve => {
        if (peer.send === undefined) resolve();
        else (peer as ChildProcess).send(message, () => resolve());
      }),
    close: () => {
      if (peer.connected) peer.disconnect?.();
    },
  };
}

/** Returns undefined if no agent listens. */
export const connectToAgent = (folder: string): Promise<ChannelToAgent | undefined> =>
  connectInFolder(folder, controlSocketName).then(
    socket => openSocketChannel<FromAgent, ToAgent>(socket),
    () => undefined,
  );

/** Sends a message and returns the response, or undefined if there is none in time. */
export async function askAgent(
  channel: ChannelToAgent,
  message: ToAgent,
  timeoutMs: number,
): Promise<FromAgent | undefined> {
  await channel.send(message);
  return Promise.race([channel.receive(), wait(timeoutMs, undefined, { ref: false })]);
}
