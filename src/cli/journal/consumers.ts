import { exactLagMax } from '../../common/consumer-limits.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { formatDuration } from '../../common/format-duration.ts';
import { describeStreamFilter } from '../../common/journal-filter.ts';
import { parseInteger } from '../../common/parse-integer.ts';
import { decodeHolder } from '../../sdk/client/leases/lock-holders.ts';
import type { ConsumerStatus } from '../../sdk/client/transport/transport.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { print, printJson, printResult } from '../support/print.ts';
import { runOperations } from '../support/run-transaction.ts';
import { printTable } from '../support/table.ts';
import { readBounds, withJournal } from './journal.ts';

const header = ['NAME', 'STREAMS', 'NEXT', 'LAG', 'STATE', 'AGE', 'LAST ERROR'];

/** `gossip-raft consumer list`. */
export const listConsumers = (options: ClientOptions): Promise<void> =>
  withJournal(options, async api => {
    const consumers = await readConsumers(api, undefined);
    if (options.json === true) for (const consumer of consumers) printJson(consumer);
    else if (consumers.length === 0) print('there are no consumers');
    else printTable([header, ...consumers.map(toRow)]);
  });

function toRow(consumer: ConsumerStatus): string[] {
  const { name, next, lag, age_ms: ageMs, error = '' } = consumer;
  const age = ageMs === undefined ? '' : formatDuration(ageMs);
  return [
    name,
    describeStreamFilter(consumer),
    String(next || 'oldest'),
    lag > exactLagMax ? `up to ${lag}` : String(lag),
    describeState(consumer),
    age,
    error,
  ];
}

function describeState({ holder, overtaken, lost, stuck }: ConsumerStatus): string {
  if (lost !== undefined) return `overtaken, lost entries from ${lost.first} to ${lost.last}`;
  if (overtaken) return 'overtaken';
  if (holder === undefined) return 'stopped';
  return `${stuck ? 'stuck' : 'active'} on ${decodeHolder({ holder, token: 0 }).holder}`;
}

/** `gossip-raft consumer move NAME POSITION`. */
export function moveConsumer(
  name: string,
  position: string,
  options: ClientOptions,
): Promise<void> {
  const seq = position === 'oldest' ? 0 : parseInteger(position, 1);
  if (seq === undefined && position !== 'end')
    throw new StartupError(
      `the position is "${position}", expected a sequence number, "oldest" or "end"`,
    );
  return withJournal(options, async api => {
    const [consumer] = await readConsumers(api, name);
    const next = seq ?? (await readBounds(api, consumer ?? {})).last + 1;
    await runOperations(api, [JSON.stringify({ op: 'move_consumer', name, next })]);
    const previous = consumer?.next;
    printResult(
      options,
      { name, next, previous },
      `moved ${name} from ${previous || 'the oldest entry'} to ${next || 'the oldest entry'}`,
    );
  });
}

/** `gossip-raft consumer remove NAME`. */
export const removeConsumer = (name: string, options: ClientOptions): Promise<void> =>
  withJournal(options, async api => {
    await runOperations(api, [JSON.stringify({ op: 'remove_consumer', name })]);
    printResult(options, { name, removed: true }, `removed ${name}`);
  });

const readConsumers = async (
  api: Api,
  name: string | undefined,
): Promise<readonly ConsumerStatus[]> =>
  (await api.call('GET /v1/consumers', { query: { name }, expects: 'consumers' })).consumers;
