import type { ClientOptions } from '../support/access.ts';
import { formatRow, printResult } from '../support/print.ts';
import { withJournal } from './journal.ts';

const pageLimit = 1000;

/** `gossip-raft stream list`: prints each name with the sequence number of its last entry. */
export const listStreams = (options: ClientOptions & { readonly prefix?: string }): Promise<void> =>
  withJournal(options, async api => {
    const query = { prefix: options.prefix, limit: pageLimit };
    for await (const { streams } of api.readPages('GET /v1/streams', {
      query,
      expects: 'streams',
    })) {
      for (const stream of streams)
        printResult(options, stream, formatRow(stream.name, String(stream.last)));
    }
  });
