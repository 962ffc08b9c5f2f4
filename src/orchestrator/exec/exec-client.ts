import { type IncomingMessage, request as sendRequest } from 'node:http';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { Credentials } from '../../security/credentials.ts';
import { describeTlsError } from '../../security/tls-errors.ts';
import { buildAgentRequestOptions, type RemoteAgent } from '../proxy/agent-request.ts';
import { execPath, execProtocol } from '../proxy/agent-server.ts';
import { unshiftHead } from '../proxy/dial.ts';
import type { ExecOutput, TerminalSize } from '../spec/driver.ts';
import { encodeFrame, encodeJsonFrame, type Frame, frameTypes, readFrames } from './frames.ts';
import {
  type ExecRequest,
  exitedSchema,
  failedSchema,
  parsePayload,
  startedSchema,
  writeChunk,
} from './protocol.ts';

export type ExecCaller = {
  readonly credentials: Credentials | undefined;
  readonly userToken: string | undefined;
};

export type ExecListener = {
  /** Called once the command runs. Input may be sent from then on. */
  started(input: ExecInput, hasTerminal: boolean): void;
  output(output: ExecOutput): Promise<void> | void;
};

export type ExecInput = {
  /** Sends a stream to the command's input, and then ends that. */
  send(stream: AsyncIterable<Uint8Array>): Promise<void>;
  resize(size: TerminalSize): void;
};

const connectTimeoutMs = 10_000;

/** Runs a command through an agent and returns its exit code. Throws a StartupError. */
export async function runRemoteCommand(
  agent: RemoteAgent,
  caller: ExecCaller,
  request: ExecRequest,
  listener: ExecListener,
): Promise<number> {
  const socket = await openSession(agent, caller);
  socket.write(encodeJsonFrame('request', request));
  try {
    for await (const { type, payload } of readFrames(socket)) {
      if (type === frameTypes.exited) return parsePayload(exitedSchema, payload).exitCode;
      await handleFrame({ type, payload }, socket, listener);
    }
  } catch (error) {
    if (error instanceof StartupError || socket.errored === null) throw error;
  }
  throw new StartupError(
    `the agent of ${agent.node} closed the connection, because it stopped or can no longer confirm the grant services:exec; the command may still be running`,
  );
}

async function handleFrame({ type, payload }: Frame, socket: Socket, listener: ExecListener) {
  if (type === frameTypes.failed)
    throw new StartupError(parsePayload(failedSchema, payload).message);
  if (type === frameTypes.started)
    return listener.started(createInput(socket), parsePayload(startedSchema, payload).hasTerminal);
  const stream = type === frameTypes.stdout ? 'stdout' : 'stderr';
  if (payload.length > 0) await listener.output({ stream, data: payload });
}

const createInput = (socket: Socket): ExecInput => ({
  send: async stream => {
    for await (const chunk of stream) {
      if (!socket.writable) return;
      if (chunk.length > 0) await writeChunk(socket, encodeFrame('stdin', chunk));
    }
    await writeChunk(socket, encodeFrame('stdin', Buffer.alloc(0)));
  },
  resize: size => void socket.write(encodeJsonFrame('resize', size)),
});

function openSession(agent: RemoteAgent, { credentials, userToken }: ExecCaller): Promise<Socket> {
  const options = buildAgentRequestOptions(agent, credentials, { userToken });
  const headers = { ...options.headers, connection: 'Upgrade', upgrade: execProtocol };
  const request = sendRequest({ ...options, path: execPath, headers });
  const timer = setTimeout(() => request.destroy(new Error('no response')), connectTimeoutMs);
  return new Promise<Socket>((resolve, reject) => {
    request.on('error', error => {
      const reason = describeTlsError(error) ?? error.message;
      const remedy = 'check that the server runs, and open workloads.agentPort in its firewall';
      const problem = `cannot reach the agent of ${agent.node} at ${agent.address} (${reason})`;
      reject(new StartupError(`${problem}; ${remedy}`));
    });
    request.once('upgrade', (_, socket: Socket, head) => {
      socket.on('error', () => undefined).setKeepAlive(true, connectTimeoutMs);
      resolve(unshiftHead(socket, head));
    });
    request.once('response', (response: IncomingMessage) => {
      const problem = `the agent of ${agent.node} refused the command`;
      text(response).then(body => reject(new StartupError(`${problem}: ${body.trim()}`)), reject);
    });
    request.end();
  }).finally(() => clearTimeout(timer));
}
