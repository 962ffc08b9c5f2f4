import type { ClusterClient } from '../../client/cluster-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { surviveHangUp } from '../../common/platform/signals.ts';
import { msPerSecond } from '../../common/units.ts';
import type { Client } from '../../sdk/client/client.ts';
import { Worker } from '../../sdk/jobs/worker/worker.ts';
import type { ClientOptions } from '../support/access.ts';
import { fetchConfiguration } from '../support/discover-cluster.ts';
import { exitWithError } from '../support/fail.ts';
import { Gateway } from '../support/gateway.ts';
import { printJson, printNotice } from '../support/print.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { openClient } from '../support/with-client.ts';
import { commandAbortGraceMs, execJob, killRunningCommands } from './exec-job.ts';

/** `gossip-raft worker --queue NAME --exec COMMAND`: processes jobs until a signal stops it. */
export async function runWorker(
  options: ClientOptions & {
    readonly queue: readonly string[];
    readonly exec: string;
    readonly concurrency: number;
    readonly name?: string;
    readonly grace: number;
  },
): Promise<void> {
  surviveHangUp();
  // An empty command, as from an unset shell variable, succeeds at once and would complete every
  // job in the queue without doing any work.
  if (options.exec.trim() === '') {
    throw new StartupError('--exec is empty; pass the command to run for each job');
  }
  process.once('exit', killRunningCommands);
  const client = await connect(options);
  const { queue, exec, concurrency, name, grace } = options;
  const nameOption = name === undefined ? {} : { name };
  const runJob = (
    job: Parameters<typeof execJob>[1],
    { signal }: { readonly signal: AbortSignal },
  ) => execJob(exec, job, signal);
  const worker = new Worker(client, queue, runJob, {
    concurrency,
    abortGraceMs: commandAbortGraceMs,
    ...nameOption,
  });
  const report = (event: object, text: string): void =>
    options.json === true ? printJson(event) : printNotice(text);
  worker.on('completed', ({ id }) => report({ event: 'completed', id }, `${id} done`));
  worker.on('failed', ({ id, attempt }, { message }) =>
    report({ event: 'failed', id, attempt, message }, `${id} attempt ${attempt}: ${message}`),
  );
  worker.on('ended', ({ id }, { message }) =>
    report({ event: 'ended', id, message }, `${id}: ${message}`),
  );
  worker.on('error', error => {
    // Exit if the access token is rejected. It will not become valid again, and without it the
    // worker cannot renew leases or report results.
    if ('code' in error && error.code === 'unauthenticated')
      exitWithError(new StartupError(error.message));
    printNotice(error.message);
  });
  printNotice(`${worker.name} is waiting for jobs from ${queue.join(', ')}`);
  stopOnSignal(async () => {
    printNotice('shutting down: no longer claiming jobs');
    await worker.close({ graceMs: msPerSecond * grace });
    await client.close();
  });
}

async function connect(options: ClientOptions): Promise<Client | ClusterClient> {
  if (options.url === undefined) return (await openClient(options)).client;
  const gateway = new Gateway(options.url, options);
  // A running worker bears with any outage, so it would also wait forever for a wrong URL.
  await fetchConfiguration(gateway);
  return gateway.createClient();
}
