import type { ClientOptions } from '../support/access.ts';
import { Gateway } from '../support/gateway.ts';
import { withClient } from '../support/with-client.ts';
import { createGatewayJournal } from './gateway-journal.ts';
import { createGrpcJournal } from './grpc-journal.ts';
import type { Journal } from './journal.ts';

/** Calls `run` with the journal. With `--url`, only the gateway has to be reachable. */
export const withJournal = (
  options: ClientOptions,
  run: (journal: Journal) => Promise<void>,
): Promise<void> =>
  options.url === undefined
    ? withClient(options, (client, { limits }) => run(createGrpcJournal(client, limits)))
    : run(createGatewayJournal(new Gateway(options.url, options)));
