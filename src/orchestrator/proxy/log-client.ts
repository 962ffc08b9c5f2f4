import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { addAbortSignal, PassThrough, type Readable } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { describeTlsError } from '../../security/tls-errors.ts';
import type { LogSelector } from '../logs/instance-logs.ts';
import type { Period } from '../logs/log-reader.ts';
import type { LogLine } from '../logs/stream-logs.ts';
import { buildAgentRequestOptions, type RemoteAgent } from './agent-request.ts';
import { instanceCountHeader } from './agent-server.ts';

export type LogRequest = LogSelector &
  Period & {
    /** Whether each line starts with its time, service and instance. */
    readonly timestamps?: boolean | undefined;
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
  /** The name and failure reason of each node that did not respond. */
  readonly failures: readonly string[];
};

const responseTimeoutMs = 2000;
const reconnectDelayMs = 1000;
/** The longest pause within an agent's response, unless the caller follows the logs. */
const idleTimeoutMs = 10_000;

class AgentTimeoutError extends Error {}

/**
 * Collects the logs of running and recently ended instances from all agents. If the caller loses
 * the right to read them while following, `text` fails with the ClusterError.
 */
export async function readLogs(client: ClusterClient, options: LogRequest): Promise<ServiceLogs> {
  const agents = await listAgents(client);
  const failures: string[] = [];
  const agentResponses = await Promise.all(
    Array.from(agents, async ([node, agent]) => ({
      node,
      answer: await openAgentLogs(client, agent, options).catch((error: Error): undefined => {
        failures.push(`${node} (${describeTlsError(error) ?? error.message})`);
      }),
    })),
  );
  const instanceCounts = agentResponses.map(({ answer }) =>
    Number(answer?.headers[instanceCountHeader] ?? 0),
  );
  const count = instanceCounts.reduce((sum, value) => sum + value, 0);
  const outputStream = new PassThrough();
  const disconnectController = new AbortController();
  outputStream.once('close', () => disconnectController.abort());
  const copyResponse = createCopier(outputStream, count, disconnectController.signal, options);
  const followAgent = async ({ node, answer }: (typeof agentResponses)[number]): Promise<void> => {
    await copyResponse(answer);
    while (options.follows && !disconnectController.signal.aborted) {
      // Reconnect: the agent may have restarted on a new endpoint and adopted its instances.
      await wait(reconnectDelayMs);
      const currentAgents = await listAgents(client).catch(error => {
        if (isAccessError(error)) throw error;
        return agents;
      });
      const agent = currentAgents.get(node);
      await copyResponse(
        agent &&
          (await openAgentLogs(client, agent, { ...options, tail: 0 }).catch(() => undefined)),
      );
    }
  };
  const copyAll = async (): Promise<void> => {
    if (options.follows) await Promise.all(agentResponses.map(followAgent));
    else for (const source of agentResponses) await copyResponse(source.answer);
    // The reader may have disconnected before all responses were consumed.
    for (const { answer } of agentResponses) answer?.destroy();
  };
  copyAll().then(
    () => outputStream.end(),
    error => outputStream.destroy(isAccessError(error) ? error : undefined),
  );
  const unresponsiveNodes = agentResponses
    .filter(({ answer }) => answer === undefined)
    .map(({ node }) => node);
  return { text: outputStream, count, silent: unresponsiveNodes, failures };
}

async function listAgents(client: ClusterClient): Promise<ReadonlyMap<string, RemoteAgent>> {
  // Check the permission first. A user with the monitor role may list nodes but not read logs, and
  // would otherwise see every agent as unreachable.
  if (client.hasUser) await client.authorize('services.read', responseTimeoutMs);
  const query = (consistency: 'lease' | 'local') =>
    client.query('services.nodes', {}, { consistency }, responseTimeoutMs);
  // Fall back to a local read, so that logs stay available while there is no leader.
  const { answer } = await query('lease').catch(() => query('local'));
  const endpoints = answer.nodes.flatMap(({ name, standing: status }) =>
    status?.door === undefined ? [] : [[name, { ...status.door, node: name }] as const],
  );
  return new Map(endpoints);
}

async function openAgentLogs(
  client: ClusterClient,
  agent: RemoteAgent,
  options: LogRequest,
): Promise<IncomingMessage> {
  const { deployment, service, instance, tail, sinceMs, untilMs } = options;
  const follow = options.follows ? 1 : undefined;
  const params = { deployment, service, instance, tail, sinceMs, untilMs, follow };
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined) search.set(name, String(value));
  }
  const userToken = client.hasUser ? client.options.security?.token : undefined;
  const requestOptions = buildAgentRequestOptions(agent, client.credentials?.current, {
    userToken,
  });
  const request = get({ ...requestOptions, path: `/outputs?${search}` });
  // Errors after the response has started reach the reader through the response stream.
  request.on('error', () => undefined);
  try {
    const signal = AbortSignal.timeout(responseTimeoutMs);
    const [response] = (await once(request, 'response', { signal })) as [IncomingMessage];
    // A followed log may be idle indefinitely, so only TCP can detect an agent that is gone.
    request.setSocketKeepAlive(true, idleTimeoutMs);
    if (response.statusCode === 200) return response;
    throw new Error(`the agent at ${agent.address} responded with HTTP ${response.statusCode}`);
  } catch (error) {
    request.destroy();
    throw error;
  }
}

/**
 * Returns a function that copies an agent's response to `outputStream` until either side
 * disconnects.
 */
function createCopier(
  outputStream: PassThrough,
  count: number,
  signal: AbortSignal,
  { follows: shouldFollow, timestamps }: LogRequest,
) {
  const seenInstances = new Set<string>();
  return async (response: IncomingMessage | undefined): Promise<void> => {
    if (response === undefined || signal.aborted) return;
    try {
      for await (const line of readLines(addAbortSignal(signal, response), shouldFollow)) {
        const entry = JSON.parse(line) as LogLine;
        seenInstances.add(entry.instance);
        const hasSeveral = Math.max(count, seenInstances.size) > 1;
        const formattedLine = `${formatPrefix(entry, timestamps, hasSeveral)}${entry.line}\n`;
        if (!outputStream.write(formattedLine)) await once(outputStream, 'drain', { signal });
      }
    } catch (error) {
      reportTimeout(error, outputStream);
    }
  };
}

function formatPrefix(
  { atMs, service = '-', instance }: LogLine,
  hasTimes: boolean | undefined,
  hasSeveralInstances: boolean,
): string {
  if (hasTimes !== true) return hasSeveralInstances ? `${instance} | ` : '';
  return `${atMs === undefined ? '-' : new Date(atMs).toISOString()} ${service} ${instance} | `;
}

/**
 * Writes an agent timeout to the log stream. Ignores other errors, which mean that the reader or
 * the agent disconnected.
 */
function reportTimeout(error: unknown, outputStream: PassThrough): void {
  if (error instanceof AgentTimeoutError) outputStream.write(`gossip-raft: ${error.message}\n`);
}

async function* readLines(stream: Readable, shouldFollow: boolean): AsyncGenerator<string> {
  const message = `these logs are incomplete: an agent sent nothing for ${idleTimeoutMs} ms`;
  const startTimer = () =>
    shouldFollow
      ? undefined
      : setTimeout(() => stream.destroy(new AgentTimeoutError(message)), idleTimeoutMs);
  let partialLine = '';
  let timer = startTimer();
  stream.setEncoding('utf8');
  try {
    for await (const chunk of stream) {
      // Time spent waiting for a slow reader does not count against the agent.
      clearTimeout(timer);
      const lines = `${partialLine}${chunk}`.split('\n');
      partialLine = lines.pop() ?? '';
      yield* lines;
      timer = startTimer();
    }
  } finally {
    clearTimeout(timer);
  }
}
