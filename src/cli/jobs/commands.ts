import { type Command, Option } from 'commander';
import { configOption, integerParser } from '../support/options.ts';

const yearSeconds = 31_536_000;
const secondsOption = (flag: string, description: string): Option =>
  new Option(`${flag} <seconds>`, description).argParser(integerParser(0, yearSeconds));

/** Registers `job`, `queue`, `schedule` and `worker`. */
export function addJobCommands(program: Command): void {
  addJobSubcommands(program.command('job').description('add, inspect and manage jobs'));
  addQueueCommands(program.command('queue').description('list, pause and configure job queues'));
  addScheduleCommands(
    program.command('schedule').description('manage schedules for recurring jobs'),
  );
  program
    .command('worker')
    .description('run a shell command for each job (payload on stdin, result on stdout)')
    .requiredOption('-q, --queue <names...>', 'queues to claim jobs from, in order of preference')
    .requiredOption('-x, --exec <command>', 'shell command to run; exit code 0 completes the job')
    .addOption(
      new Option('-n, --concurrency <count>', 'maximum number of jobs to run at once')
        .argParser(integerParser(1, 1000))
        .default(1),
    )
    .option('--name <name>', 'worker name shown in listings (default: hostname/pid)')
    .addOption(
      secondsOption('--grace', 'time that running jobs get to finish on shutdown').default(30),
    )
    .addOption(configOption())
    .action(async options => {
      const { runWorker } = await import('./worker.ts');
      await runWorker(options);
    });
}

function addJobSubcommands(job: Command): void {
  job
    .command('add')
    .description('add a job and print its ID')
    .argument('<queue>', 'queue name')
    .argument('[payload]', 'JSON payload; read from stdin if omitted or -')
    .option('-t, --type <type>', 'job type (default: "default")')
    .option('--id <id>', 'custom job ID, which deduplicates repeated adds (default: generated)')
    .option('--group <group>', 'fairness group; groups are served round-robin')
    .option('--after <ids...>', 'IDs of jobs that must complete first')
    .addOption(
      new Option(
        '--priority <number>',
        '0 to 1000, higher runs first (default: the queue setting, or 500)',
      ).argParser(integerParser(0, 1000)),
    )
    .addOption(secondsOption('--delay', 'delay before the job becomes ready (default: 0)'))
    .option('--at <date>', 'time when the job becomes ready, such as 2030-01-31T08:00:00Z')
    .addOption(
      new Option(
        '--attempts <count>',
        'maximum attempts, including the first (default: the queue setting, or 3)',
      ).argParser(integerParser(1, 1000)),
    )
    .addOption(
      secondsOption('--timeout', 'time limit per attempt (default: the queue setting, or none)'),
    )
    .option('-w, --wait', 'wait until the job finishes, then print it as JSON')
    .addOption(configOption())
    .action(async (queue: string, payload: string | undefined, options) => {
      const { addJob } = await import('./jobs.ts');
      await addJob(queue, payload, options);
    });
  addExistingJobCommands(job);
}

function addExistingJobCommands(job: Command): void {
  job
    .command('get')
    .description('print a job as JSON')
    .argument('<id>', 'job ID')
    .addOption(configOption())
    .action(async (id: string, options) => {
      const { showJob } = await import('./jobs.ts');
      await showJob(id, options);
    });
  job
    .command('send')
    .description('send a message to a job, which keeps it until its handler receives it')
    .argument('<id>', 'job ID')
    .argument('<name>', 'message name')
    .argument('<data>', 'JSON data, such as null, or - to read it from stdin')
    .addOption(configOption())
    .action(async (id: string, name: string, data: string, options) => {
      const { sendMessage } = await import('./jobs.ts');
      await sendMessage(id, name, data, options);
    });
  job
    .command('list')
    .description('list jobs with their ID, queue, type, state and attempts')
    .option('-q, --queue <queue>', 'filter by queue')
    .option('-s, --state <state>', 'filter by state, such as ready or dead')
    .option('-t, --type <type>', 'filter by job type')
    .option('--worker <worker>', 'filter by the worker that claimed the job')
    .addOption(configOption())
    .action(async options => {
      const { listJobs } = await import('./jobs.ts');
      await listJobs(options);
    });
  for (const [action, description] of Object.entries(jobActionDescriptions)) {
    const command = job.command(action).description(description).argument('<ids...>', 'job IDs');
    if (action === 'retry')
      command.option(
        '--from <step>',
        'run this step again; if it had not failed, also the steps after it',
      );
    if (action === 'promote')
      command.option('--step <name>', 'end this sleep or backoff, or time out this receive');
    command.addOption(configOption()).action(async (ids: readonly string[], options) => {
      const { applyJobAction } = await import('./jobs.ts');
      await applyJobAction(action as keyof typeof jobActionDescriptions, ids, options);
    });
  }
}

const jobActionDescriptions = {
  cancel: 'cancel jobs and notify their workers',
  retry: 'requeue jobs that ended without success',
  promote: 'make delayed jobs ready now',
  remove: 'delete jobs with their payloads and results',
};

function addQueueCommands(queue: Command): void {
  queue
    .command('list')
    .description('list queues with their job counts by state')
    .addOption(configOption())
    .action(async options => {
      const { listQueues } = await import('./queues.ts');
      await listQueues(options);
    });
  queue
    .command('workers')
    .description('list the workers that hold jobs or wait for them')
    .addOption(configOption())
    .action(async options => {
      const { listWorkers } = await import('./queues.ts');
      await listWorkers(options);
    });
  queue
    .command('clean')
    .description('remove finished jobs, except those that other jobs still need')
    .argument('<queue>', 'queue name')
    .addOption(
      new Option('-s, --state <state>', 'state of the jobs to remove')
        .choices(['done', 'dead', 'cancelled', 'expired'])
        .default('done'),
    )
    .addOption(secondsOption('--older-than', 'keep jobs that finished within this time').default(0))
    .addOption(configOption())
    .action(async (name: string, options) => {
      const { cleanQueue } = await import('./queues.ts');
      await cleanQueue(name, options);
    });
  for (const [action, description] of [
    ['pause', 'stop dispatching the jobs of a queue to workers'],
    ['resume', 'resume a paused queue'],
  ] as const) {
    queue
      .command(action)
      .description(description)
      .argument('<queue>', 'queue name')
      .addOption(configOption())
      .action(async (name: string, options) => {
        const { setQueue } = await import('./queues.ts');
        await setQueue(name, JSON.stringify({ paused: action === 'pause' }), options);
      });
  }
  queue
    .command('set')
    .description('change queue settings (same fields as PATCH /v1/queues/{queue})')
    .argument('<queue>', 'queue name')
    .argument('<settings>', `JSON, such as '{"concurrency":10}'; null resets a setting`)
    .addOption(configOption())
    .action(async (name: string, settings: string, options) => {
      const { setQueue } = await import('./queues.ts');
      await setQueue(name, settings, options);
    });
}

function addScheduleCommands(schedule: Command): void {
  schedule
    .command('put')
    .description('create or update a schedule (same fields as PUT /v1/schedules/{id})')
    .argument('<id>', 'schedule ID')
    .argument('<fields>', `JSON, such as '{"cron":"0 8 * * *","payload":1}'`)
    .addOption(configOption())
    .action(async (id: string, fields: string, options) => {
      const { putSchedule } = await import('./schedules.ts');
      await putSchedule(id, fields, options);
    });
  schedule
    .command('list')
    .description("list schedules and BullMQ's job schedulers with their next run times")
    .addOption(configOption())
    .action(async options => {
      const { listSchedules } = await import('./schedules.ts');
      await listSchedules(options);
    });
  schedule
    .command('remove')
    .description('remove a schedule and keep the jobs it created')
    .argument('<id>', 'schedule ID')
    .addOption(configOption())
    .action(async (id: string, options) => {
      const { removeSchedule } = await import('./schedules.ts');
      await removeSchedule(id, options);
    });
}
