import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import {
  getDescriptor,
  receiveDescriptors,
  sendDescriptors,
} from '../../common/platform/pass-descriptors.ts';
import { connectInFolder, listenInFolder } from '../../common/platform/unix-socket.ts';
import type { AgentEndpoint } from '../../machines/services/node.ts';
import { countOpenPipes } from '../proxy/pipe-sockets.ts';
import { askAgent, type ChannelToAgent, connectToAgent } from './control.ts';

/* Passes the listening sockets from one agent to the next. See docs/internals/orchestrator.md. */

const handoverSocketName = '.handover.sock';
const releaseTimeoutMs = 15_000;
const drainTimeoutMs = 5000;
/** Longer than an accepted connection can wait for an instance, during which it is not counted. */
const idleSecondsMin = 8;

/** An agent that has given up its instances, but still serves their traffic. */
export class Predecessor {
  readonly endpoint: AgentEndpoint | undefined;
  readonly #channel: ChannelToAgent;
  readonly #descriptors: Map<string, number | undefined>;
  #drained: Promise<void> | undefined;

  private constructor(
    channel: ChannelToAgent,
    descriptors: Map<string, number | undefined>,
    endpoint: AgentEndpoint | undefined,
  ) {
    this.#channel = channel;
    this.#descriptors = descriptors;
    this.endpoint = endpoint;
  }

  /** Returns undefined if no agent runs in the directory. Rejects if one does not hand over. */
  static async find(folder: string): Promise<Predecessor | undefined> {
    const channel = await connectToAgent(folder);
    if (channel === undefined) return undefined;
    const server = createServer({ pauseOnConnect: true });
    const connection = once(server, 'connection') as Promise<[Socket]>;
    connection.catch(() => undefined);
    try {
      await listenInFolder(server, { folder, name: handoverSocketName, mode: 0o600 });
      const request = { type: 'release', socketName: handoverSocketName } as const;
      const response = await askAgent(channel, request, releaseTimeoutMs);
      if (response?.type !== 'released') throw new Error('it has not responded');
      const [socket] = await connection;
      const descriptors = receiveDescriptors(socket, response.keys.length);
      socket.destroy();
      const entries = response.keys.map((key, index) => [key, descriptors[index]] as const);
      return new Predecessor(channel, new Map(entries), response.endpoint);
    } catch (error) {
      channel.close();
      throw error;
    } finally {
      server.close();
    }
  }

  takeSocket(key: string): number | undefined {
    const descriptor = this.#descriptors.get(key);
    this.#descriptors.delete(key);
    return descriptor;
  }

  /** Tells the agent to stop listening. Its sockets stay open for `takeSocket` unless it selects them. */
  async drain(closes: (key: string) => boolean = () => true): Promise<void> {
    for (const key of [...this.#descriptors.keys()].filter(closes)) {
      const descriptor = this.takeSocket(key);
      if (descriptor !== undefined) closeSync(descriptor);
    }
    this.#drained ??= askAgent(this.#channel, { type: 'drain' }, drainTimeoutMs).then(() =>
      this.#channel.close(),
    );
    await this.#drained;
  }
}

export async function sendListeners(
  folder: string,
  socketName: string,
  listeners: readonly Server[],
): Promise<void> {
  const socket = await connectInFolder(folder, socketName);
  try {
    sendDescriptors(socket, listeners.map(getDescriptor));
  } finally {
    socket.destroy();
  }
}

/** Resolves once this process forwards no connection any more. */
export async function waitUntilDrained(): Promise<void> {
  for (let idleSeconds = 0; idleSeconds < idleSecondsMin;) {
    await wait(1000);
    idleSeconds = countOpenPipes() === 0 ? idleSeconds + 1 : 0;
  }
}
