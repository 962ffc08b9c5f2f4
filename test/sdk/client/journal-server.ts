import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { readJsonKey } from '../../../src/client/read/journal-page.ts';
import type { QuerySender } from '../../../src/client/read/query.ts';
import { selectEntries } from '../../../src/client/read/select-entries.ts';
import { toTransactResponse } from '../../../src/client/write/transact-response.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { ConsumerMonitor } from '../../../src/host/consumers/consumer-monitor.ts';
import { getJournalEpoch } from '../../../src/host/journal/journal-epoch.ts';
import { startRead } from '../../../src/host/journal/journal-queries.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { planTrim } from '../../../src/host/retention/trim-plan.ts';
import { executeQuery } from '../../../src/machines/runtime/query.ts';
import {
  requiredFeatureLevel,
  type Transaction,
} from '../../../src/machines/runtime/transaction.ts';
import { Client } from '../../../src/sdk/client/client.ts';
import { GrpcTransport } from '../../../src/sdk/client/transport/grpc-transport.ts';
import { Session } from '../../../src/sdk/session/session.ts';
import type { JournalFixture } from '../../host/journal/journal-fixture.ts';

const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };

/** Connects the SDK to the state machines and the journal reads of one server, without a network. */
export function connectToFixture(server: JournalFixture): Client {
  const monitor = new ConsumerMonitor({
    getSources: () => server.sources,
    now: () => 0,
    wallNow: () => 0,
  });
  const dates = { require: () => Promise.reject(new Error('the fixture has no dates')) };
  const queries: Readonly<Record<string, (fields: never) => unknown>> = {
    'journal.read': fields => startRead(server.sources, server.pages, fields)(),
    'journal.planTrim': fields => planTrim(server.sources, dates, fields),
    'journal.streams': fields => executeQuery(server.state.states, 'journal.streams', fields, view),
    'journal.usage': () => {
      const groups = [{ prefix: '' }, ...getJournalState(server.state).rules.values()];
      return {
        groups: groups.map(group => ({ ...group, sizeBytes: 0 })),
        largest: [],
        isComplete: false,
      };
    },
    'journal.consumerLosses': fields =>
      executeQuery(server.state.states, 'journal.consumerLosses', fields, view),
    'journal.consumerProgress': fields => monitor.startList(fields)(),
  };
  const query: QuerySender['query'] = async (name, fields) => {
    const run = queries[name];
    if (run === undefined) throw new ClusterError('refused', `unknown query ${name}`);
    const answer = await run(fields as never);
    return { answer, view: { server: 'n0' } } as never;
  };
  const cluster: Partial<ClusterClient> = {
    query: query as ClusterClient['query'],
    [readJsonKey]: (range, _server, timeoutMs) =>
      selectEntries({ query }, range, { consistency: 'quorum' }, timeoutMs),
    transact: async transaction => {
      if (requiredFeatureLevel(transaction as Transaction) > server.state.level)
        throw new ClusterError('level', 'the feature level is too low');
      const result = server.transact(transaction as Transaction);
      return toTransactResponse({
        result,
        leader: 'n0',
        term: 1,
        journalEpoch: getJournalEpoch(server.sources),
        index: server.state.appliedIndex,
      });
    },
    close: () => undefined,
  };
  const transport = new GrpcTransport(cluster as ClusterClient);
  return new Client(new Session(transport, { timeoutMs: 60_000, onRetry: undefined }));
}
