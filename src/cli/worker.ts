import { resolve } from 'node:path';
import { clientOf } from '../client/client-of.ts';
import { loadConfiguration } from '../config/load-configuration.ts';
import { StartupError } from '../errors/startup-error.ts';
import { escapeMultiline } from '../events/control-characters.ts';
import { Worker } from '../jobs/worker.ts';
import { commandAbortGraceMs, killRunningCommands, runForJob } from './run-for-job.ts';
import { stopOnSignal } from './stop-on-signal.ts';

const msPerSecond = 1000;

/** `gossip-raft worker --queue NAME --exec COMMAND`: works until it is told to stop. */
export async function work(options: {
  readonly queue: readonly string[];
  readonly exec: string;
  readonly concurrency: number;
  readonly name?: string;
  readonly grace: number;
  readonly config: string;
}): Promise<void> {
  // An unset shell variable would otherwise use up every job in the queue.
  if (options.exec.trim() === '') {
    throw new StartupError('--exec is empty; pass the command to run for each job');
  }
  process.once('exit', killRunningCommands);
  const client = clientOf(loadConfiguration(resolve(options.config)), { connectsAtOnce: true });
  const { queue, exec, concurrency, name, grace } = options;
  const named = name === undefined ? {} : { name };
  const run = (
    job: Parameters<typeof runForJob>[1],
    { signal }: { readonly signal: AbortSignal },
  ) => runForJob(exec, job, signal);
  const worker = new Worker(client, queue, run, {
    concurrency,
    abortGraceMs: commandAbortGraceMs,
    ...named,
  });
  const say = (text: string): void => {
    process.stderr.write(`${escapeMultiline(text)}\n`);
  };
  worker.on('completed', ({ id }) => say(`${id} done`));
  worker.on('failed', ({ id, attempt }, { message }) =>
    say(`${id} attempt ${attempt}: ${message}`),
  );
  worker.on('ended', ({ id }, { message }) => say(`${id}: ${message}`));
  worker.on('error', ({ message }) => say(message));
  say(`${worker.name} waits for jobs of ${queue.join(', ')}`);
  stopOnSignal(async () => {
    say('takes no more jobs');
    await worker.close({ graceMs: msPerSecond * grace });
    client.close();
  });
}
