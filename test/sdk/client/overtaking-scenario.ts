import assert from 'node:assert/strict';
import { findQuietRanges } from '../../../src/host/consumers/unread-entries.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { StreamSelection } from '../../../src/sdk/client/journal/journal-checks.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { createServer, put } from '../../host/core/stream-cases.ts';
import type { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { connectToFixture } from './journal-server.ts';

/* Consumers run now and then, between trims, deletions, rules and restarts. */

type Entry = { readonly seq: number; readonly stream: string; isRemoved: boolean };
type Reader = {
  readonly name: string;
  readonly filter: StreamSelection;
  /** The application's database, which holds the position of half of the readers. */
  table: { next: number; history: string | null };
  readonly hasTable: boolean;
  /** The entries that it has yet to get. Undefined before it starts. */
  due: Entry[] | undefined;
  /** Whether a removal has reached beyond an entry that was due, even if it has left that entry. */
  wasBehind: boolean;
};

const streams = ['a/1', 'a/2', 'a/old/1', 'b'] as const;
const filters: readonly StreamSelection[] = [
  { stream: 'a/1' },
  { prefix: 'a/' },
  { prefix: 'a/old/' },
  { prefix: 'b' },
];
const rulePrefix = 'a/old/';
/** Leaves a trim no time to wait. */
export const atOnce = { timeoutMs: 500 };

const selects = ({ stream, prefix = '' }: StreamSelection, name: string): boolean =>
  stream === undefined ? name.startsWith(prefix) : name === stream;
const toSeqs = (entries: readonly { readonly seq: number }[]) => entries.map(({ seq }) => seq);

/** Proposes a removal as the leader does. */
export async function removeAsLeader(
  server: JournalFixture,
  removal: Operation & { readonly before: number; readonly group?: string },
): Promise<void> {
  const ranges = await findQuietRanges(server.sources, {
    prefix: removal.group,
    before: removal.before,
  });
  server.runAsLeader({ op: 'journal.markQuiet', ranges }, removal);
}

/** Runs one seed, and returns the outcomes that it has reached. */
export async function runOvertaking(seed: number): Promise<ReadonlySet<string>> {
  const [random, server, outcomes] = [new Random(seed), await createServer(), new Set<string>()];
  const client = connectToFixture(server);
  /** The entries of each stream since it began. */
  const live = new Map<string, Entry[]>();
  const readers = filters.map(
    (filter, at): Reader => ({
      name: `c${at}`,
      filter,
      table: { next: 0, history: null },
      hasTable: random.chance(0.5),
      due: undefined,
      wasBehind: false,
    }),
  );
  let lastSeq = 0;

  function append(): void {
    const entry = { seq: ++lastSeq, stream: random.pick(streams), isRemoved: false };
    server.run(put(entry.stream));
    live.set(entry.stream, [...(live.get(entry.stream) ?? []), entry]);
    for (const { filter, due } of readers) if (selects(filter, entry.stream)) due?.push(entry);
  }

  /** Returns the names of the readers that lose an entry. */
  function remove(filter: StreamSelection, before: number): string[] {
    const isHit = ({ seq, stream, isRemoved }: Entry) =>
      !isRemoved && seq < before && selects(filter, stream);
    const losers = readers.filter(({ due }) => due?.some(isHit));
    for (const reader of readers) reader.wasBehind ||= (reader.due?.[0]?.seq ?? before) < before;
    for (const [stream, entries] of live) {
      for (const entry of entries.filter(isHit)) entry.isRemoved = true;
      if (entries.every(({ isRemoved }) => isRemoved)) live.delete(stream);
    }
    return losers.map(({ name }) => name);
  }

  const pickEnd = (): number => Math.max(1, lastSeq + 1 - random.pick([0, 0, 1, 3, 8]));
  const listOvertaken = async () =>
    (await client.log.consumers()).filter(one => one.overtaken).map(({ name }) => name);

  async function trim(): Promise<void> {
    const filter = random.pick<StreamSelection>([{}, ...filters, { stream: 'a/2' }]);
    const [before, force, earlier] = [pickEnd(), random.chance(0.3), await listOvertaken()];
    const isBehind = readers.some(({ due }) => (due?.[0]?.seq ?? before) < before);
    const result = await client.log
      .trim({ ...filter, before, force, confirm: true, ...atOnce })
      .catch(error => {
        assert.equal(error.code, 'consumerBehind');
        assert.ok(!force && isBehind, 'a trim has waited for no entry');
      });
    outcomes.add(`trim: ${result ? 'done' : 'refused'}`);
    if (!result) return;
    const added = (await listOvertaken()).filter(name => !earlier.includes(name));
    for (const name of [...remove(filter, before), ...added])
      assert.ok(
        force && result.consumers.includes(name),
        `a trim has overtaken ${name} unannounced`,
      );
  }

  async function applyRule(): Promise<void> {
    const before = pickEnd();
    const step = { group: rulePrefix, before, ruleVersion: 1, isWholePrefix: true, unread: [] };
    await removeAsLeader(server, { op: 'journal.trimGroup', ...step });
    remove({ prefix: rulePrefix }, before);
  }

  async function consume(reader: Reader): Promise<void> {
    const { name, filter, hasTable, table } = reader;
    reader.due ??= [...live.values()]
      .flat()
      .filter(({ stream }) => selects(filter, stream))
      .sort((a, b) => a.seq - b.seq);
    const [due, seqs] = [reader.due, [] as number[]];
    const isLacking = due.some(({ isRemoved }) => isRemoved);
    try {
      await client.log.consume(
        name,
        (entries, { end, history = null }) => {
          seqs.push(...toSeqs(entries));
          Object.assign(table, { next: end, history });
        },
        {
          ...filter,
          limit: 1 + random.below(3),
          untilCaughtUp: true,
          loadPosition: hasTable ? () => table : undefined,
        },
      );
    } catch (error) {
      assert.equal(Object(error).code, 'forgotten');
      assert.ok(isLacking || reader.wasBehind, `${name} lacks nothing`);
      assert.ok((await listOvertaken()).includes(name), `${name} is not shown as overtaken`);
      assert.deepEqual(seqs, []);
      outcomes.add(isLacking ? 'consume: forgotten' : 'consume: in doubt');
      return await reset(reader);
    }
    assert.deepEqual(seqs, toSeqs(due), `the entries of ${name}`);
    outcomes.add('consume: exact');
    Object.assign(reader, { due: [], wasBehind: false });
  }

  async function reset(reader: Reader): Promise<void> {
    server.run({ op: 'journal.removeConsumer', name: reader.name });
    Object.assign(reader, { table: { next: 0, history: null }, due: undefined, wasBehind: false });
  }

  const restart = () => server.save().then(() => server.restart());
  const run = () => consume(random.pick(readers as [Reader]));
  const steps = [
    append,
    append,
    append,
    append,
    run,
    run,
    run,
    run,
    run,
    trim,
    trim,
    applyRule,
  ] as const;
  server.run({ op: 'journal.setRule', prefix: rulePrefix, maxAgeMs: 1 });
  try {
    for (let step = 0; step < 100; step += 1)
      await (random.chance(0.02) ? restart : random.pick(steps))();
  } finally {
    await client.close();
  }
  return outcomes;
}
