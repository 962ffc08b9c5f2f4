import { pipeline } from 'node:stream/promises';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClientOptions } from '../support/access.ts';
import { toJsonLine } from '../support/print.ts';
import type { Entry, Journal } from './journal.ts';
import { withJournal } from './with-journal.ts';

type LogOptions = ClientOptions & {
  readonly from?: number;
  readonly tail?: number;
  readonly limit?: number;
  readonly follow?: boolean;
};

const pageLimit = 5000;

/** `gossip-raft log`: prints one entry per line, as fast as stdout takes them. */
export const printLog = (options: LogOptions): Promise<void> =>
  withJournal(options, async journal => {
    await pipeline(formatEntries(journal, options), process.stdout, { end: false }).catch(error => {
      // The reader may close the pipe early, as in `log | head`.
      if (error?.code !== 'EPIPE') throw error;
    });
  });

async function* formatEntries(journal: Journal, options: LogOptions): AsyncGenerator<string> {
  const format = ({ seq, term, data }: Entry): string =>
    options.json === true
      ? `{"seq":${seq},"term":${term},"data":${toJsonLine(data)}}\n`
      : `${seq}\t${toJsonLine(data)}\n`;
  let remaining = options.limit ?? Number.POSITIVE_INFINITY;
  for await (const entries of readEntries(journal, options)) {
    if (entries.length > 0) yield entries.slice(0, remaining).map(format).join('');
    remaining -= entries.length;
    if (remaining <= 0) return;
  }
}

/** Yields the entries that exist now and then, with `follow`, the new ones. */
async function* readEntries(
  journal: Journal,
  { from, tail = Number.POSITIVE_INFINITY, limit = pageLimit, follow }: LogOptions,
): AsyncGenerator<readonly Entry[]> {
  const { firstKept, last } = await journal.read(Number.MAX_SAFE_INTEGER, 1);
  let next = from ?? Math.max(1, firstKept, last + 1 - tail);
  if (next > last + 1) {
    throw new StartupError(`entry ${next} does not exist; the next entry will be ${last + 1}`);
  }
  while (next <= last) {
    const page = await journal.read(next, Math.min(pageLimit, limit, last + 1 - next));
    if (page.entries[0]?.seq !== next) {
      throw new StartupError(
        `retention has dropped entry ${next}; continue with --from ${page.firstKept}`,
      );
    }
    yield page.entries;
    next += page.entries.length;
  }
  if (follow === true) yield* journal.follow(last);
}
