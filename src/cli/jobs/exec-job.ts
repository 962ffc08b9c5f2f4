import { spawn } from 'node:child_process';
import type { Readable } from 'node:stream';
import { type Job, type JobEnded, UnrecoverableError } from '../../sdk/jobs/job.ts';

/** A command that does not end on SIGTERM is killed then. */
const graceMs = 10_000;
/** A command keeps its worker slot until SIGKILL has taken effect. */
export const commandAbortGraceMs = graceMs + 2000;
const errorMaxLength = 2000;
/** Far above the result limit, because whitespace in JSON output is not stored. */
const outputMaxLength = 1024 * 1024;

const runningCommands = new Set<() => void>();

/** Commands have their own process groups, so they would outlive the worker. */
export function killRunningCommands(): void {
  for (const kill of runningCommands) kill();
}

/**
 * Runs a command for a job: its payload as JSON on stdin, the rest in the environment. Resolves
 * with what it writes to stdout, as JSON or as text; rejects with the end of stderr when its exit
 * code is not 0.
 */
export async function runForJob(command: string, job: Job, signal: AbortSignal): Promise<unknown> {
  const env = {
    ...process.env,
    JOB_ID: job.id,
    JOB_QUEUE: job.queue,
    JOB_TYPE: job.type,
    JOB_ATTEMPT: String(job.attempt),
    JOB_TOKEN: String(job.token),
  };
  // In a group of its own: whatever it starts ends with it.
  const child = spawn(command, { shell: true, env, detached: true });
  const kill = (how: NodeJS.Signals): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, how);
    } catch {
      // It has ended.
    }
  };
  const forceKill = (): void => {
    kill('SIGKILL');
    // A process that left the group may hold the pipes open indefinitely.
    child.stdout.destroy();
    child.stderr.destroy();
  };
  const end = (): void => {
    // Somebody else gets the job at once: there is no more time to end by itself.
    if ((signal.reason as JobEnded).reason === 'closed') {
      forceKill();
      return;
    }
    kill('SIGTERM');
    setTimeout(forceKill, graceMs).unref();
  };
  signal.addEventListener('abort', end, { once: true });
  const ended = new Promise<string | undefined>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, by) => resolve(code === 0 ? undefined : `exit ${code ?? by}`));
  });
  // Who does not read its payload closes the pipe.
  child.stdin.on('error', () => undefined);
  child.stdin.end(job.dataText);
  runningCommands.add(forceKill);
  const [problem, stdout, stderr] = await Promise.all([
    ended,
    readTail(child.stdout),
    readTail(child.stderr),
  ]).finally(() => {
    runningCommands.delete(forceKill);
    signal.removeEventListener('abort', end);
  });
  if (problem !== undefined) {
    throw new Error(`${problem}: ${stderr.text.trim().slice(-errorMaxLength)}`);
  }
  if (!stdout.isTruncated) return resultIn(stdout.text);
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

function resultIn(written: string): unknown {
  const line = written.trim();
  if (line === '') return undefined;
  try {
    return JSON.parse(line);
  } catch {
    return line;
  }
}
