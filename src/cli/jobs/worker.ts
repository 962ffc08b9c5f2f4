import { resolve } from 'node:path';
import { clientOf } from '../../client/create-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeMultiline } from '../../common/events/control-characters.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { Worker } from '../../sdk/jobs/worker.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { commandAbortGraceMs, killRunningCommands, runForJob } from './exec-job.ts';

const msPerSecond = 1000;

/** `gossip-raft worker --queue NAME --exec COMMAND`: processes jobs until a signal stops it. */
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
  say(`${worker.name} is waiting for jobs from ${queue.join(', ')}`);
  stopOnSignal(async () => {
    say('shutting down: no longer claiming jobs');
    await worker.close({ graceMs: msPerSecond * grace });
    client.close();
  });
}
