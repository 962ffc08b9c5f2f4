import { createReadStream, type Stats, statSync } from 'node:fs';
import { addAbortSignal, type Readable } from 'node:stream';
import { Presets, SingleBar } from 'cli-progress';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClientOptions } from '../support/access.ts';
import { isExpectedError } from '../support/fail.ts';
import { printNotice, printResult } from '../support/print.ts';
import { type AppendOptions, createAppender } from './append-objects.ts';
import { withJournal } from './journal.ts';
import { JournalImport } from './journal-import.ts';
import { collectAppends } from './log-lines.ts';
import { InputError } from './object-splitter.ts';
import { readObjects } from './read-objects.ts';

type PutOptions = ClientOptions & AppendOptions & { readonly skip?: number };
type Input = {
  readonly name: string;
  /** Undefined for a pipe. */
  readonly sizeBytes: number | undefined;
  readonly open: () => Readable;
};
type Failure = { readonly message: string; readonly line?: number };

/** The objects that end in one chunk of the input form one request. */
const chunkBytes = 256 * 1024;

/** `gossip-raft put [FILE]`: streams objects into the journal and reports what was stored. */
export async function putEntries(file: string | undefined, options: PutOptions): Promise<void> {
  const input = selectInput(file);
  const { skip = 0 } = options;
  await withJournal(options, async api => {
    const progress = new JournalImport({ append: createAppender(api, options) }, skip);
    const failure =
      (await runImport(input, progress, options)) ?? checkCount(input, progress, skip);
    const { stored, skipped, uncertain, firstSeq = null, lastSeq = null } = progress;
    const error = failure === undefined ? null : { line: null, ...failure };
    const body = { stored, skipped, uncertain, first: firstSeq, last: lastSeq, error };
    printResult(options, body, failure === undefined ? describeStored(progress) : []);
    if (failure === undefined) return;
    const location = failure.line === undefined ? '' : `line ${failure.line} of ${input.name}: `;
    throw new StartupError(`${location}${failure.message}; ${describeRemainder(progress)}`);
  });
}

function selectInput(file: string | undefined): Input {
  if (file === undefined || file === '-') {
    const endKeys = process.platform === 'win32' ? 'Ctrl-Z and Enter' : 'Ctrl-D';
    if (process.stdin.isTTY) printNotice(`Enter JSON objects, and end with ${endKeys}.`);
    return { name: 'stdin', sizeBytes: undefined, open: () => process.stdin };
  }
  let stats: Stats;
  try {
    stats = statSync(file);
  } catch (error) {
    throw new StartupError(`${file} cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
  if (stats.isDirectory()) throw new StartupError(`${file} is a directory; pass a file`);
  return {
    name: file,
    sizeBytes: stats.isFile() ? stats.size : undefined,
    open: () => createReadStream(file, { highWaterMark: chunkBytes }),
  };
}

/** Stores objects until the input ends or fails. A signal lets the request in flight finish. */
async function runImport(
  input: Input,
  progress: JournalImport,
  { fromLog }: AppendOptions,
): Promise<Failure | undefined> {
  const interruption = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interruption.abort());
  const stream = addAbortSignal(interruption.signal, input.open());
  const bar = startProgressBar(input);
  async function* readChunks(): AsyncGenerator<Buffer> {
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      yield chunk;
      bar?.increment(chunk.length, { stored: progress.stored });
    }
  }
  try {
    const chunks = readObjects(readChunks());
    for await (const objects of fromLog ? collectAppends(chunks) : chunks)
      await progress.add(objects);
    return undefined;
  } catch (error) {
    if (error instanceof InputError) return { message: error.message, line: error.line };
    if (isExpectedError(error)) return { message: error.message };
    if (interruption.signal.aborted) return { message: 'interrupted' };
    throw error;
  } finally {
    stream.destroy();
    bar?.stop();
  }
}

/** The bar is drawn on stderr, and only if that is a terminal that is not also the input. */
function startProgressBar({ name, sizeBytes }: Input): SingleBar | undefined {
  if (name === 'stdin' && process.stdin.isTTY) return undefined;
  const format =
    sizeBytes === undefined
      ? '{stored} entries stored in {duration_formatted}'
      : '{bar} {percentage}%, {stored} entries stored, {eta_formatted} left';
  // With `linewrap`, the bar leaves the terminal's settings alone.
  const settings = { format, clearOnComplete: true, linewrap: true };
  const bar = new SingleBar(settings, Presets.shades_classic);
  bar.start(sizeBytes ?? Number.MAX_SAFE_INTEGER, 0, { stored: 0 });
  return bar;
}

function checkCount({ name }: Input, progress: JournalImport, skip: number): Failure | undefined {
  const { stored, skipped } = progress;
  if (stored + skipped === 0) return { message: `${name} contains no JSON object` };
  if (skipped === skip) return undefined;
  return { message: `--skip is ${skip}, but ${name} has only ${skipped} objects` };
}

function describeStored({ stored, skipped, firstSeq, lastSeq }: JournalImport): string {
  if (stored === 0) return 'nothing was stored';
  const after = skipped === 0 ? '' : ` after skipping ${skipped}`;
  if (stored === 1) return `stored 1 entry${after}: sequence number ${firstSeq}`;
  return `stored ${stored} entries${after}: sequence numbers ${firstSeq} to ${lastSeq}`;
}

function describeRemainder(progress: JournalImport): string {
  const { stored, skipped, uncertain } = progress;
  const done = skipped + stored;
  if (uncertain > 0) {
    const confirmed = stored === 0 ? 'no write was confirmed' : describeStored(progress);
    return (
      `${confirmed}; the next ${uncertain} are either all stored or none: check with ` +
      `"gossip-raft log --tail 1", then continue with --skip ${done + uncertain} or --skip ${done}`
    );
  }
  if (stored === 0) return describeStored(progress);
  return `${describeStored(progress)}, and nothing after them; continue with --skip ${done}`;
}
