import { pipeline } from 'node:stream/promises';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { toJsonLine } from '../support/print.ts';
import { type Entry, followEntries, readPage, withJournal } from './journal.ts';

type LogOptions = ClientOptions & {
  readonly from?: number;
  readonly tail?: number;
  readonly limit?: number;
  readonly follow?: boolean;
};

const pageLimit = 5000;

/** `gossip-raft log`: prints one entry per line, as fast as stdout takes them. */
export const printLog = (options: LogOptions): Promise<void> =>
  withJournal(options, async api => {
    await pipeline(formatEntries(api, options), process.stdout, { end: false }).catch(error => {
      // The reader may close the pipe early, as in `log | head`.
      if (error?.code !== 'EPIPE') throw error;
    });
  });

async function* formatEntries(api: Api, options: LogOptions): AsyncGenerator<string> {
  const format = ({ seq, term, data }: Entry): string =>
    options.json === true
      ? `{"seq":${seq},"term":${term},"data":${toJsonLine(data)}}\n`
      : `${seq}\t${toJsonLine(data)}\n`;
  let remaining = options.limit ?? Number.POSITIVE_INFINITY;
  for await (const entries of readEntries(api, options)) {
    if (entries.length > 0) yield entries.slice(0, remaining).map(format).join('');
    remaining -= entries.length;
    if (remaining <= 0) return;
  }
}

/** Yields the entries that exist now and then, with `follow`, the new ones. */
async function* readEntries(
  api: Api,
  { from, tail = Number.POSITIVE_INFINITY, limit = pageLimit, follow }: LogOptions,
): AsyncGenerator<readonly Entry[]> {
  const { firstKept, last } = await readPage(api, Number.MAX_SAFE_INTEGER, 1);
  let next = from ?? Math.max(1, firstKept, last + 1 - tail);
  if (next > last + 1) {
    throw new StartupError(`entry ${next} does not exist; the next entry will be ${last + 1}`);
  }
  while (next <= last) {
    const page = await readPage(api, next, Math.min(pageLimit, limit, last + 1 - next));
    if (page.entries[0]?.seq !== next) {
      throw new StartupError(
        `retention has dropped entry ${next}; continue with --from ${page.firstKept}`,
      );
    }
    yield page.entries;
    next += page.entries.length;
  }
  if (follow === true) yield* followEntries(api, last);
}
