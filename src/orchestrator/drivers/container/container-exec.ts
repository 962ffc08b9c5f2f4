import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import type { Container, Exec } from 'dockerode';
import { frameTypes, readFrames } from '../../exec/frames.ts';
import { unshiftHead } from '../../proxy/dial.ts';
import type { ExecOutput, ExecSpec, RunningCommand, TerminalSize } from '../../spec/driver.ts';
import { type ContainerEngine, getEngineMessage } from './container-engine.ts';

const attachTimeoutMs = 30_000;
const pollMs = 50;
const resizeAttemptsMax = 5;

/** Runs a command in a container. The engine cannot kill it, so `close` only ends its streams. */
export async function execInContainer(
  engine: ContainerEngine,
  container: Container,
  { command, terminal }: ExecSpec,
): Promise<RunningCommand> {
  const hasTerminal = terminal !== undefined;
  const streams = { AttachStdin: true, AttachStdout: true, AttachStderr: true };
  const exec = await container
    .exec({ ...streams, Cmd: [...command], Tty: hasTerminal })
    .catch((error: unknown) => Promise.reject(new Error(getEngineMessage(error))));
  const socket = await attach(engine, exec, hasTerminal);
  const resize = (size: TerminalSize): void => void resizeTerminal(exec, size);
  if (terminal !== undefined) await resizeTerminal(exec, terminal);
  const closing = new AbortController();
  return {
    stdin: socket,
    output: readOutput(socket, hasTerminal),
    resize: hasTerminal ? resize : undefined,
    waitForExit: async () => {
      for (;;) {
        const { Running, ExitCode } = await exec.inspect();
        if (!Running && ExitCode !== null) return ExitCode;
        await wait(pollMs, undefined, { signal: closing.signal });
      }
    },
    close: () => {
      closing.abort();
      socket.destroy();
    },
  };
}

/** The engine refuses this until the command has started, and after it has exited. */
async function resizeTerminal(exec: Exec, { rows, columns }: TerminalSize): Promise<void> {
  for (let attempt = 0; attempt < resizeAttemptsMax; attempt += 1) {
    try {
      return await exec.resize({ h: rows, w: columns });
    } catch {
      await wait(pollMs);
    }
  }
}

/** Starts the command. dockerode is not used, because its idle timeout would end a quiet session. */
function attach({ socketPath }: ContainerEngine, { id }: Exec, Tty: boolean): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const headers = { 'content-type': 'application/json', connection: 'Upgrade', upgrade: 'tcp' };
    const start = request({ socketPath, method: 'POST', path: `/exec/${id}/start`, headers });
    const onTimeout = (): void => void start.destroy(new Error('the engine did not respond'));
    const timer = setTimeout(onTimeout, attachTimeoutMs);
    start.once('close', () => clearTimeout(timer));
    start.on('error', reject);
    start.once('upgrade', (_, socket: Socket, head) => {
      clearTimeout(timer);
      ignoreWriteErrors(socket);
      resolve(unshiftHead(socket, head));
    });
    start.once('response', (response: IncomingMessage) => {
      text(response).then(body => reject(new Error(`the engine refused: ${body.trim()}`)), reject);
    });
    start.end(JSON.stringify({ Detach: false, Tty }));
  });
}

/** Writes fail once the command has exited. That must not destroy the socket with its unread output. */
function ignoreWriteErrors(socket: Socket): void {
  const { _write: write, _writev: writeMany } = socket;
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, () => done());
  socket._writev = (chunks, done) => writeMany?.call(socket, chunks, () => done());
  socket.on('error', () => undefined);
}

/** With a terminal, the engine sends one stream without frames. */
async function* readOutput(socket: Socket, hasTerminal: boolean): AsyncGenerator<ExecOutput> {
  const chunks = readChunks(socket);
  if (hasTerminal) for await (const data of chunks) yield { stream: 'stdout', data };
  else
    for await (const { type, payload: data } of readFrames(chunks))
      yield { stream: type === frameTypes.stdout ? 'stdout' : 'stderr', data };
}

async function* readChunks(socket: Socket): AsyncGenerator<Buffer> {
  try {
    yield* socket;
  } catch (error) {
    // The engine resets the connection if the command exits without reading all of its input.
    const { code = '' } = error as NodeJS.ErrnoException;
    if (!['EPIPE', 'ECONNRESET'].includes(code)) throw error;
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) yield chunk;
  }
}
