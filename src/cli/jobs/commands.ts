import { type Command, Option } from 'commander';
import { configOption, wholeNumber } from '../support/options.ts';

const yearSeconds = 31_536_000;
const seconds = (flag: string, description: string): Option =>
  new Option(`${flag} <seconds>`, description).argParser(wholeNumber(0, yearSeconds));

/** The words of the command line for jobs, queues, schedules and workers. */
export function addJobCommands(program: Command): void {
  addJob(program.command('job').description('work that somebody wants done'));
  addQueue(program.command('queue').description('what holds for all jobs of a queue'));
  addSchedule(program.command('schedule').description('jobs that are made again and again'));
  program
    .command('worker')
    .description('run a command for each job: its payload on stdin, its result on stdout')
    .requiredOption('-q, --queue <names...>', 'the first one that has something')
    .requiredOption('-x, --exec <command>', 'what to run; exit code 0 is done')
    .addOption(
      new Option('-n, --concurrency <count>', 'jobs at a time')
        .argParser(wholeNumber(1, 1000))
        .default(1),
    )
    .option('--name <name>', 'as it stands in lists')
    .addOption(seconds('--grace', 'so long running jobs have when it is stopped').default(30))
    .addOption(configOption())
    .action(async options => {
      const { work } = await import('./worker.ts');
      await work(options);
    });
}

function addJob(job: Command): void {
  job
    .command('add')
    .description('add a job; prints its id')
    .argument('<queue>', 'its queue')
    .argument('[payload]', 'any JSON; from stdin when it is - or left out')
    .option('-t, --type <type>', 'what kind of work it is')
    .option('--id <id>', 'a name of your own: the same job again is not added twice')
    .option('--group <group>', 'groups take turns')
    .option('--after <ids...>', 'jobs that must be done before')
    .addOption(
      new Option('--priority <number>', 'the greater ones come first').argParser(
        wholeNumber(0, 1000),
      ),
    )
    .addOption(seconds('--delay', 'it waits so long first'))
    .option('--at <date>', 'it waits until then, such as 2030-01-31T08:00:00Z')
    .addOption(
      new Option('--attempts <count>', 'all attempts together').argParser(wholeNumber(1, 1000)),
    )
    .addOption(seconds('--timeout', 'no attempt takes longer'))
    .option('-w, --wait', 'print what has come of it, once it is at rest')
    .addOption(configOption())
    .action(async (queue: string, payload: string | undefined, options) => {
      const { addJob } = await import('./jobs.ts');
      await addJob(queue, payload, options);
    });
  job
    .command('get')
    .description('all about a job')
    .argument('<id>', 'its id')
    .addOption(configOption())
    .action(async (id: string, options) => {
      const { showJob } = await import('./jobs.ts');
      await showJob(id, options);
    });
  job
    .command('list')
    .description('jobs, one on each line')
    .option('-q, --queue <queue>', 'only of this queue')
    .option('-s, --state <state>', 'only those that are ready, dead, …')
    .option('-t, --type <type>', 'only of this type')
    .option('--worker <worker>', 'only those that it has')
    .addOption(configOption())
    .action(async options => {
      const { listJobs } = await import('./jobs.ts');
      await listJobs(options);
    });
  for (const [action, description] of Object.entries(steerings)) {
    job
      .command(action)
      .description(description)
      .argument('<ids...>', 'their ids')
      .addOption(configOption())
      .action(async (ids: readonly string[], options) => {
        const { steerJobs } = await import('./jobs.ts');
        await steerJobs(action as keyof typeof steerings, ids, options);
      });
  }
}

const steerings = {
  cancel: 'cancel jobs; their workers hear of it',
  retry: 'begin anew with jobs that came to nothing',
  promote: 'let jobs wait no longer',
};

function addQueue(queue: Command): void {
  queue
    .command('list')
    .description('queues with their jobs by state')
    .addOption(configOption())
    .action(async options => {
      const { listQueues } = await import('./queues.ts');
      await listQueues(options);
    });
  for (const [action, description] of [
    ['pause', 'hand nothing out any more'],
    ['resume', 'hand out again'],
  ] as const) {
    queue
      .command(action)
      .description(description)
      .argument('<queue>', 'its name')
      .addOption(configOption())
      .action(async (name: string, options) => {
        const { setQueue } = await import('./queues.ts');
        await setQueue(name, JSON.stringify({ paused: action === 'pause' }), options);
      });
  }
  queue
    .command('set')
    .description('change settings: those of PATCH /v1/queues/{queue}')
    .argument('<queue>', 'its name')
    .argument('<settings>', `as JSON, such as '{"concurrency":10}'; null makes one usual again`)
    .addOption(configOption())
    .action(async (name: string, settings: string, options) => {
      const { setQueue } = await import('./queues.ts');
      await setQueue(name, settings, options);
    });
}

function addSchedule(schedule: Command): void {
  schedule
    .command('put')
    .description('make a schedule, or change it')
    .argument('<id>', 'its name')
    .argument('<fields>', `those of PUT /v1/schedules/{id}: '{"cron":"0 8 * * *","payload":1}'`)
    .addOption(configOption())
    .action(async (id: string, fields: string, options) => {
      const { putSchedule } = await import('./schedules.ts');
      await putSchedule(id, fields, options);
    });
  schedule
    .command('list')
    .description('schedules, with their next and last slots')
    .addOption(configOption())
    .action(async options => {
      const { listSchedules } = await import('./schedules.ts');
      await listSchedules(options);
    });
  schedule
    .command('remove')
    .description('make no more jobs by it')
    .argument('<id>', 'its name')
    .addOption(configOption())
    .action(async (id: string, options) => {
      const { removeSchedule } = await import('./schedules.ts');
      await removeSchedule(id, options);
    });
}
