import { spawn } from 'node:child_process';
import type { Readable } from 'node:stream';
import { parseExactJson } from '../../common/codec/exact-json.ts';
import type { Job } from '../../sdk/jobs/job.ts';
import { type JobEnded, UnrecoverableError } from '../../sdk/jobs/job.ts';

/** Time between SIGTERM and SIGKILL when a command is aborted. */
const killGraceMs = 10_000;
/**
 * How long the worker waits for an aborted command. It exceeds `killGraceMs`, so that the command
 * counts towards the worker's concurrency until SIGKILL has ended it.
 */
export const commandAbortGraceMs = killGraceMs + 2000;
const errorMaxLength = 2000;
/**
 * Maximum number of characters kept from a command's output. It is far above the size limit of a
 * job result, because whitespace in JSON output is not stored.
 */
const outputMaxLength = 4 * 1024 * 1024;

const commandKillers = new Set<() => void>();

/**
 * Kills all running job commands. They have their own process groups and would otherwise outlive
 * the worker.
 */
export function killRunningCommands(): void {
  for (const kill of commandKillers) kill();
}

/**
 * Runs a shell command for a job, with the JSON payload on stdin and job metadata in `JOB_*`
 * variables. Resolves with stdout, as JSON with the same digits if possible. Rejects with the end of
 * stderr if the exit code is not 0.
 */
export async function execJob(command: string, job: Job, signal: AbortSignal): Promise<unknown> {
  const env = {
    ...process.env,
    JOB_ID: job.id,
    JOB_QUEUE: job.queue,
    JOB_TYPE: job.type,
    JOB_ATTEMPT: String(job.attempt),
    JOB_TOKEN: String(job.token),
  };
  // A separate process group lets one signal reach all descendants of the command.
  const child = spawn(command, { shell: true, env, detached: true });
  const killProcessGroup = (signalName: NodeJS.Signals): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, signalName);
    } catch {
      // The process group has already exited.
    }
  };
  const forceKill = (): void => {
    killProcessGroup('SIGKILL');
    // A process that left the group may hold the pipes open indefinitely.
    child.stdout.destroy();
    child.stderr.destroy();
  };
  const terminate = (): void => {
    // A closed worker's jobs are reassigned immediately, so there is no time for a graceful exit.
    if ((signal.reason as JobEnded).reason === 'closed') {
      forceKill();
      return;
    }
    killProcessGroup('SIGTERM');
    setTimeout(forceKill, killGraceMs).unref();
  };
  signal.addEventListener('abort', terminate, { once: true });
  const exitPromise = new Promise<string | undefined>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, exitSignal) =>
      resolve(code === 0 ? undefined : `exit ${code ?? exitSignal}`),
    );
  });
  // Ignore EPIPE from a command that does not read its payload.
  child.stdin.on('error', () => undefined);
  child.stdin.end(job.dataText);
  commandKillers.add(forceKill);
  const [exitFailure, stdout, stderr] = await Promise.all([
    exitPromise,
    readTail(child.stdout),
    readTail(child.stderr),
  ]).finally(() => {
    commandKillers.delete(forceKill);
    signal.removeEventListener('abort', terminate);
  });
  if (exitFailure !== undefined) {
    const message = `${exitFailure}: ${stderr.text.trim().slice(-errorMaxLength)}`;
    // The stack of this process says nothing about the command, so the attempt stores none.
    throw Object.assign(new Error(message), { stack: undefined });
  }
  if (!stdout.isTruncated) return parseResult(stdout.text);
  throw new UnrecoverableError(
    `the result cannot be stored: stdout exceeds ${outputMaxLength} characters; log to stderr`,
  );
}

/** Drains a stream in bounded memory and keeps its end. */
async function readTail(stream: Readable): Promise<{ text: string; isTruncated: boolean }> {
  let text = '';
  let isTruncated = false;
  for await (const chunk of stream.setEncoding('utf8')) {
    text += chunk;
    if (text.length <= outputMaxLength) continue;
    text = text.slice(-2 * errorMaxLength);
    isTruncated = true;
  }
  return { text, isTruncated };
}

function parseResult(stdout: string): unknown {
  const line = stdout.trim();
  if (line === '') return undefined;
  try {
    return parseExactJson(line);
  } catch {
    return line;
  }
}
