import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { addAbortSignal, PassThrough, type Readable } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { parseAddress } from '../../common/addresses.ts';
import type { NodeDoor } from '../../machines/services/node.ts';
import type { OutputChoice } from '../logs/instance-logs.ts';
import type { OutputLine } from '../logs/stream-logs.ts';
import { countHeader } from './agent-server.ts';
import { headersFor } from './dial.ts';

export type LogChoice = OutputChoice & {
  /** Number of most recent lines to return for each instance. */
  readonly tail: number;
  /** Whether to keep streaming new lines. */
  readonly follows: boolean;
};
export type ServiceLogs = {
  /** The log lines, prefixed with the instance ID if there are several instances. */
  readonly text: Readable;
  /** Number of instances that have logs. */
  readonly count: number;
  /** Nodes that did not respond, whose logs are therefore missing. */
  readonly silent: readonly string[];
};

const answerMaxMs = 2000;
const reopenAfterMs = 1000;
/** The longest pause within an agent's response, unless the caller follows the logs. */
const idleMaxMs = 10_000;

class AgentTimeoutError extends Error {}

/** Collects the logs of running and recently ended instances from all agents. */
export async function readLogs(client: ClusterClient, choice: LogChoice): Promise<ServiceLogs> {
  const doors = await doorsOf(client);
  const sources = await Promise.all(
    Array.from(doors, async ([node, door]) => ({
      node,
      answer: await open(door, choice).catch(() => undefined),
    })),
  );
  const counts = sources.map(({ answer }) => Number(answer?.headers[countHeader] ?? 0));
  const count = counts.reduce((sum, one) => sum + one, 0);
  const text = new PassThrough();
  const gone = new AbortController();
  text.once('close', () => gone.abort());
  const copy = copierTo(text, count, gone.signal, choice.follows);
  const follow = async ({ node, answer }: (typeof sources)[number]): Promise<void> => {
    await copy(answer);
    while (choice.follows && !gone.signal.aborted) {
      // Reconnect: the agent may have restarted on a new endpoint and adopted its instances.
      await wait(reopenAfterMs);
      const door = (await doorsOf(client).catch(() => doors)).get(node);
      await copy(door && (await open(door, { ...choice, tail: 0 }).catch(() => undefined)));
    }
  };
  const copyAll = async (): Promise<void> => {
    if (choice.follows) await Promise.all(sources.map(follow));
    else for (const source of sources) await copy(source.answer);
    // The reader may have disconnected before all responses were consumed.
    for (const { answer } of sources) answer?.destroy();
  };
  copyAll().then(
    () => text.end(),
    () => text.destroy(),
  );
  const silent = sources.filter(({ answer }) => answer === undefined).map(({ node }) => node);
  return { text, count, silent };
}

async function doorsOf(client: ClusterClient): Promise<ReadonlyMap<string, NodeDoor>> {
  const ask = (consistency: 'lease' | 'local') =>
    client.query('services.nodes', {}, { consistency }, answerMaxMs);
  // Fall back to a local read, so that logs stay available while there is no leader.
  const { answer } = await ask('lease').catch(() => ask('local'));
  const open = answer.nodes.flatMap(({ name, standing }) =>
    standing?.door === undefined ? [] : [[name, standing.door] as const],
  );
  return new Map(open);
}

async function open(door: NodeDoor, choice: LogChoice): Promise<IncomingMessage> {
  const { deployment, service, instance, tail, follows } = choice;
  const wanted = { deployment, service, instance, tail, follow: follows ? 1 : undefined };
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(wanted)) {
    if (value !== undefined) search.set(name, String(value));
  }
  const { host, port } = parseAddress(door.address);
  const asked = get({ host, port, path: `/outputs?${search}`, headers: headersFor(door) });
  // Errors after the response has started reach the reader through the response stream.
  asked.on('error', () => undefined);
  try {
    const signal = AbortSignal.timeout(answerMaxMs);
    const [answer] = (await once(asked, 'response', { signal })) as [IncomingMessage];
    // A followed log may be idle indefinitely, so only TCP can detect an agent that is gone.
    asked.setSocketKeepAlive(true, idleMaxMs);
    if (answer.statusCode === 200) return answer;
    throw new Error(`the agent at ${door.address} responded with HTTP ${answer.statusCode}`);
  } catch (error) {
    asked.destroy();
    throw error;
  }
}

/** Returns a function that copies an agent's response to `text` until either side disconnects. */
function copierTo(text: PassThrough, count: number, signal: AbortSignal, follows: boolean) {
  const names = new Set<string>();
  return async (answer: IncomingMessage | undefined): Promise<void> => {
    if (answer === undefined || signal.aborted) return;
    try {
      for await (const line of linesOf(addAbortSignal(signal, answer), follows)) {
        const { instance, line: written } = JSON.parse(line) as OutputLine;
        names.add(instance);
        const isOneOfMany = Math.max(count, names.size) > 1;
        const told = `${isOneOfMany ? `${instance} | ` : ''}${written}\n`;
        if (!text.write(told)) await once(text, 'drain', { signal });
      }
    } catch (error) {
      reportTimeout(error, text);
    }
  };
}

/** Any other error means that the reader or the agent disconnected. */
function reportTimeout(error: unknown, text: PassThrough): void {
  if (error instanceof AgentTimeoutError) text.write(`gossip-raft: ${error.message}\n`);
}

async function* linesOf(stream: Readable, follows: boolean): AsyncGenerator<string> {
  const message = `these logs are incomplete: an agent sent nothing for ${idleMaxMs} ms`;
  const startTimer = () =>
    follows
      ? undefined
      : setTimeout(() => stream.destroy(new AgentTimeoutError(message)), idleMaxMs);
  let rest = '';
  let timer = startTimer();
  stream.setEncoding('utf8');
  try {
    for await (const chunk of stream) {
      // Time spent waiting for a slow reader does not count against the agent.
      clearTimeout(timer);
      const lines = `${rest}${chunk}`.split('\n');
      rest = lines.pop() ?? '';
      yield* lines;
      timer = startTimer();
    }
  } finally {
    clearTimeout(timer);
  }
}
