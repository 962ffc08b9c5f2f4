import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { measure } from '../bullmq-rows.ts';
import { createEvent } from '../events-systems.ts';
import { fillInBatches, keyName } from '../filled-clusters.ts';
import { isNatsAtLeast } from '../nats-target.ts';
import { value } from '../target.ts';
import {
  type ClientSystem,
  type EventSystem,
  type KeySystem,
  startClient,
  startEtcd3,
} from './client-systems.ts';
import { hasCloudDelays, rerunWithCloudDelays } from './delays.ts';
import { loadJetStream, startJetStream } from './jetstream.ts';
import { type Group, loadClients, type Row, repeat, toColdRow } from './row.ts';
import { parseArguments, readBefore, runGroups, selectRows } from './run-groups.ts';

/**
 * `npm run bench -- client [--before FOLDER] [--cloud] [--runs N] [--rows TEXT]`: compares
 * `createClient({ endpoints })` with the Node.js clients of NATS JetStream and etcd.
 */
export async function benchClient(...args: string[]): Promise<void> {
  const { values } = parseArguments(args, { before: 'string', cloud: 'boolean' });
  const before = readBefore(values);
  const startBeside =
    <System>(startBaseline: (scope: TeardownScope) => Promise<System>) =>
    async (scope: TeardownScope) => [
      await startClient(scope, 'Gossip-Raft', '.'),
      await startBaseline(scope),
      ...(before === undefined ? [] : [await startClient(scope, 'before', before)]),
    ];
  const eventGroup: Group<EventSystem> = { start: startBeside(startJetStream), rows: eventRows };
  const keyGroup: Group<KeySystem> = { start: startBeside(startEtcd3), rows: keyRows };
  const selection = selectRows(values, [eventGroup, keyGroup]);
  if (selection.groups.some(({ start }) => start === eventGroup.start)) {
    if (!isNatsAtLeast(2, 12))
      throw new StartupError(
        'atomic batches need nats-server 2.12 or later. Run .ci/install-nats DIRECTORY, and put DIRECTORY/bin on the PATH',
      );
    // The registry is unreachable from the network namespace of `--cloud`.
    loadJetStream();
  }
  if (values['cloud'] && !hasCloudDelays) process.exitCode = await rerunWithCloudDelays();
  else await runGroups(hasCloudDelays ? 'client-cloud' : 'client', selection);
}

const schedule = { warmUpMs: 24_000, turnMs: 700 };
const [batchSize, batchCallers, historySize, nameCount] = [1000, 4, 100_000, 1000];

const events = Array.from({ length: batchSize }, createEvent);
const [event = {}] = events;
const pickName = (): string => keyName(randomInt(nameCount));

type Call = () => Promise<unknown>;

/** Repeats a call that handles `size` items. */
const createRow = <System extends ClientSystem>(
  name: string,
  { callers = loadClients, size = 1, warmUpCalls = 10_000, turnsPerRun = 3 },
  open: (system: System) => Promise<Call> | Call,
): Row<System> => ({
  name,
  unit: 'per second',
  schedule: { ...schedule, warmUpCalls, turnsPerRun },
  async prepare(system) {
    const call = await open(system);
    return (durationMs, callsMax) =>
      measure(system, async () => size * (await repeat(durationMs, callers, call, callsMax)));
  },
});

const histories = new WeakMap<EventSystem, number>();

/** Appends the events that the reading rows share. Returns the first sequence number. */
async function requireHistory(system: EventSystem): Promise<number> {
  let first = histories.get(system);
  if (first !== undefined) return first;
  first = (await system.append([event])) + 1;
  histories.set(system, first);
  await fillInBatches(historySize, batchCallers, async () => void (await system.append(events)));
  return first;
}

const newServers = { warmUpCalls: 30_000 };
const lone = { callers: 1, warmUpCalls: 2000 };
/** These rounds span a whole snapshot interval. Three could all fall into one compaction. */
const batches = { callers: batchCallers, size: batchSize, warmUpCalls: 100, turnsPerRun: 14 };

const appendsRow = createRow<EventSystem>(
  'Single appends, 64 callers',
  newServers,
  system => () => system.append([event]),
);
const loneAppendRow = createRow<EventSystem>(
  'Single appends, one caller',
  lone,
  system => () => system.append([event]),
);
const oldEntryRow = createRow<EventSystem>('One old entry', lone, async system => {
  const first = await requireHistory(system);
  return async () => assert.ok(await system.read(first + randomInt(historySize)));
});
const addRow = createRow<EventSystem>(
  'queue.add, 64 callers',
  {},
  system => () => system.addJob(event),
);

const eventRows: readonly Row<EventSystem>[] = [
  ...[loneAppendRow, oldEntryRow, addRow, appendsRow].map(toColdRow),
  appendsRow,
  createRow(
    'Single appends to streams, 64 callers',
    {},
    system => () => system.append([event], pickName()),
  ),
  loneAppendRow,
  createRow('Batches of 1,000, in entries', batches, async system => {
    // The batches of this row and the next then make the history old.
    await requireHistory(system);
    return () => system.append(events);
  }),
  createRow(
    'Batches of 1,000 to streams, in entries',
    batches,
    system => () => system.append(events, pickName()),
  ),
  createRow('Replay', { callers: 1, size: historySize, warmUpCalls: 2 }, async system => {
    const first = await requireHistory(system);
    return async () =>
      assert.equal(await system.replay(first, first + historySize - 1), historySize);
  }),
  oldEntryRow,
  addRow,
];

const keyRows: readonly Row<KeySystem>[] = [
  createRow<KeySystem>(
    'kv.put, 64 callers',
    newServers,
    system => () => system.put(pickName(), value),
  ),
  createRow<KeySystem>('kv.get, 64 callers', {}, async system => {
    await Promise.all(
      Array.from({ length: nameCount }, (_, index) => system.put(keyName(index), value)),
    );
    return async () => assert.equal(await system.get(pickName()), value);
  }),
].map(row => ({ ...row, programs: ['etcd'] }));
