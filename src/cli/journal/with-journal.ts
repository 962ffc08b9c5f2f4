import type { ClientOptions } from '../support/access.ts';
import { type Backends, withBackend } from '../support/with-backend.ts';
import { createGatewayJournal } from './gateway-journal.ts';
import { createGrpcJournal } from './grpc-journal.ts';
import type { Journal } from './journal.ts';

const backends: Backends<Journal> = {
  grpc: (client, { limits }) => createGrpcJournal(client, limits),
  gateway: createGatewayJournal,
};

export const withJournal = (
  options: ClientOptions,
  run: (journal: Journal) => Promise<void>,
): Promise<void> => withBackend(options, backends, run);
