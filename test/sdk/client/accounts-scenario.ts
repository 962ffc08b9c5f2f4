import assert from 'node:assert/strict';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { beginHistory } from '../../../src/machines/journal/histories.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import type { StreamSelection } from '../../../src/sdk/client/journal/journal-checks.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { put } from '../../host/core/stream-cases.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { connectToFixture } from './journal-server.ts';

/*
 * An application keeps accounts with snapshots and a read model, while an operator trims, restores
 * and moves its journal. A state is the list of its events' IDs, so that no two errors cancel out.
 */

type Event = { readonly id: number; readonly seq: number; isLost?: boolean };
/** All events since the stream began, and the number before which a trim has covered it. */
type Stream = {
  readonly events: Event[];
  keptFrom: number;
  /** The last lost number that lay within the stream when it was declared. */
  lastLost?: number;
};
type Model = {
  readonly streams: Map<string, Stream>;
  /** Includes the events of deleted streams. */
  readonly ids: Set<number>;
  /** The histories that the cluster descends from. */
  readonly histories: string[];
  lastSeq: number;
  hasRule: boolean;
  readonly lostSeqs: Set<number>;
};
type Change = (server: JournalFixture) => unknown;
type Snapshot = { readonly version: number; readonly history?: string | undefined; ids: number[] };
type Table = {
  next: number;
  history: string | null;
  readonly ids: number[];
  /** The events that were removed when it was rebuilt. A restore can bring them back. */
  readonly passedOver: Set<number>;
};

const accounts = ['accounts/1', 'accounts/2', 'accounts/old/3'] as const;
const rulePrefix = 'accounts/old/';
const stepCount = 120;

const createModel = (history: string): Model => ({
  streams: new Map(),
  ids: new Set(),
  histories: [history],
  lastSeq: 0,
  hasRule: false,
  lostSeqs: new Set(),
});
const createTable = (): Table => ({ next: 0, history: null, ids: [], passedOver: new Set() });
const listKept = ({ events, keptFrom }: Stream): Event[] =>
  events.filter(({ seq, isLost }) => seq >= keptFrom && !isLost);
const isWhole = (stream: Stream): boolean =>
  listKept(stream).length === stream.events.length && stream.lastLost === undefined;
const toIds = (events: readonly Event[]): number[] => events.map(({ id }) => id);
const sort = (ids: readonly number[]): number[] => ids.toSorted((a, b) => a - b);

function loseEvent(stream: Stream, seq: number): void {
  const { events, lastLost = 0 } = stream;
  if (events.some(event => event.seq <= seq) && events.some(event => event.seq >= seq))
    stream.lastLost = Math.max(lastLost, seq);
  for (const event of events) event.isLost ||= event.seq === seq;
}

/** Returns the code of an error that reports a loss. */
function toLoss(error: unknown): string {
  if (error instanceof ClusterError && ['forgotten', 'restored'].includes(error.code))
    return error.code;
  throw error;
}

/** Runs one seed, and returns the outcomes that it has reached. */
export async function runAccounts(
  seed: number,
  losesEntries = false,
): Promise<ReadonlySet<string>> {
  const scenario = new Scenario(seed);
  await scenario.run(losesEntries);
  return scenario.outcomes;
}

class Scenario {
  readonly outcomes = new Set<string>();
  readonly #random: Random;
  readonly #filter: StreamSelection;
  readonly #snapshots = new Map<string, Snapshot>();
  #table = createTable();
  #model = createModel('');
  /** The changes that have made the cluster. A restore repeats those of its backup. */
  #changes: Change[] = [];
  #backup: { readonly model: Model; readonly changes: readonly Change[] } | undefined;
  #server = undefined as unknown as JournalFixture;
  #client: Client | undefined;
  #lastId = 0;

  constructor(seed: number) {
    this.#random = new Random(seed);
    this.#filter = this.#random.pick<StreamSelection>([
      { prefix: 'accounts/' },
      { stream: accounts[0] as string },
      {},
    ]);
  }

  async run(losesEntries: boolean): Promise<void> {
    const random = this.#random;
    const steps: readonly (readonly [weight: number, run: () => unknown])[] = [
      [14, () => this.#append(random.pick([...accounts, 'logs']), this.#createIds())],
      [12, () => this.#load(random.pick(accounts))],
      [3, () => this.#trimStream(random.pick(accounts))],
      [1, () => this.#trimOthers()],
      [1, () => this.#applyRule()],
      [2, () => this.#rebuild()],
      [3, () => this.#catchUp()],
      [1, () => this.#server.save()],
      [1, () => this.#backUp()],
      [1, () => (random.chance(0.7) ? this.#restore() : this.#move())],
      [Number(losesEntries), () => this.#declareLost()],
    ];
    const choices = steps.flatMap(([weight, run]) => Array.from({ length: weight }, () => run));
    await this.#move();
    try {
      for (let step = 0; step < stepCount; step += 1)
        await choices[random.below(choices.length)]?.();
    } finally {
      await this.#client?.close();
    }
  }

  get #log(): Client['log'] {
    return (this.#client as Client).log;
  }

  #createIds(): number[] {
    return Array.from({ length: 1 + this.#random.below(3) }, () => ++this.#lastId);
  }

  #change(change: Change): void {
    this.#changes.push(change);
    assert.equal(change(this.#server), undefined);
  }

  #append(name: string, ids: readonly number[]): void {
    const model = this.#model;
    const data = Buffer.from(JSON.stringify(ids.map(id => ({ id }))));
    this.#change(server => server.run(put(name, { count: ids.length, data })));
    const stream = model.streams.get(name) ?? { events: [], keptFrom: 1 };
    model.streams.set(name, stream);
    for (const id of ids) {
      stream.events.push({ id, seq: ++model.lastSeq });
      model.ids.add(id);
    }
  }

  #remove(isCovered: (name: string) => boolean, before: number): void {
    for (const [name, stream] of this.#model.streams) {
      if (isCovered(name)) stream.keptFrom = Math.max(stream.keptFrom, before);
      if (stream.events.every(({ seq }) => seq < stream.keptFrom)) this.#model.streams.delete(name);
    }
  }

  #pickSeq(): number {
    return 1 + this.#random.below(this.#model.lastSeq + 1);
  }

  /** Trims close to the snapshot, deletes the stream, or trims anywhere. */
  #trimStream(name: string): void {
    const end = this.#model.lastSeq + 1;
    const { version = 1 } = this.#snapshots.get(name) ?? {};
    const chosen = this.#random.pick([version, version + 1, version + 2, end, this.#pickSeq()]);
    const before = Math.min(Math.max(1, chosen), end);
    this.#change(server =>
      server.run({ op: 'journal.trimStreams', name, isPrefix: false, before }),
    );
    this.#remove(other => other === name, before);
  }

  #trimOthers(): void {
    const [name, before] = ['accounts/', this.#pickSeq()];
    const operation = this.#random.pick([
      { op: 'journal.trimStreams', name, isPrefix: true, before },
      { op: 'journal.trim', before },
    ] as const);
    this.#change(server => server.run(operation));
    this.#remove(other => operation.op === 'journal.trim' || other.startsWith(name), before);
  }

  #declareLost(): void {
    const { streams, lostSeqs, lastSeq: end } = this.#model;
    const firstSeq = this.#pickSeq();
    const lastSeq = firstSeq + this.#random.below(3);
    if (lastSeq > end) return;
    this.#change(server => server.run({ op: 'journal.declareLost', firstSeq, lastSeq }));
    const start = Math.max(firstSeq, getJournalState(this.#server.state).firstSeq);
    for (let seq = start; seq <= lastSeq; seq += 1) {
      if (lostSeqs.has(seq)) continue;
      lostSeqs.add(seq);
      for (const stream of streams.values()) loseEvent(stream, seq);
    }
  }

  #applyRule(): void {
    const [group, before] = [rulePrefix, this.#pickSeq()];
    if (!this.#model.hasRule)
      this.#change(server => server.run({ op: 'journal.setRule', prefix: group, maxAgeMs: 1 }));
    this.#model.hasRule = true;
    const trim = { group, before, ruleVersion: 1, isWholePrefix: true, unread: [] };
    this.#change(server => server.runAsLeader({ op: 'journal.trimGroup', ...trim }));
    this.#remove(name => name.startsWith(group), before);
  }

  #backUp(): void {
    this.#backup = { model: structuredClone(this.#model), changes: [...this.#changes] };
  }

  async #replaceCluster(model: Model, changes: readonly Change[]): Promise<void> {
    await this.#client?.close();
    [this.#model, this.#changes, this.#server] = [model, [], await JournalFixture.create()];
    this.#client = connectToFixture(this.#server);
    for (const change of changes) this.#change(change);
  }

  async #restore(): Promise<void> {
    if (this.#backup === undefined) return;
    await this.#replaceCluster(structuredClone(this.#backup.model), this.#backup.changes);
    const floor = ++this.#lastId;
    this.#model.histories.push(floor.toString(36));
    this.#change(({ state }) => {
      state.states = { ...state.states, journal: beginHistory(getJournalState(state), floor) };
    });
  }

  /** Copies the whole streams to a new cluster, where they get other numbers. */
  async #move(): Promise<void> {
    const { streams } = this.#model;
    const history = `new-${++this.#lastId}`;
    await this.#replaceCluster(createModel(history), [server => server.raiseLevel(history)]);
    for (const [name, stream] of streams)
      if (isWhole(stream)) this.#append(name, toIds(stream.events));
  }

  async #load(name: string): Promise<void> {
    const snapshot = this.#snapshots.get(name) ?? { version: 0, ids: [] };
    const { version: after, history } = snapshot;
    const scan = this.#log.scan<Pick<Event, 'id'>>({
      stream: name,
      after,
      history,
      pageSize: 1 + this.#random.below(4),
    });
    const loaded = { version: after, ids: [...snapshot.ids] };
    try {
      for await (const { seq, data } of scan) {
        loaded.version = seq;
        loaded.ids.push(data.id);
      }
    } catch (error) {
      this.outcomes.add(`load: ${toLoss(error)}`);
      assert.ok(!this.#isKnownComplete(name, snapshot), `${name} has all entries after ${after}`);
      if (this.#random.chance(0.5)) this.#snapshots.delete(name);
      return;
    }
    const stream = this.#model.streams.get(name);
    assert.deepEqual(loaded.ids, toIds(stream?.events ?? []), `${name} after ${after}`);
    this.outcomes.add(stream && !isWhole(stream) ? 'load: exact after a trim' : 'load: exact');
    if (this.#random.chance(0.5)) this.#snapshots.set(name, { ...loaded, history: scan.history });
  }

  /** The cases in which the guide promises that a load succeeds. */
  #isKnownComplete(name: string, { version, history, ids }: Snapshot): boolean {
    const stream = this.#model.streams.get(name);
    if (version === 0) return stream === undefined || isWhole(stream);
    return (
      stream?.events.some(({ id, seq }) => seq === version && id === ids.at(-1)) === true &&
      stream.keptFrom <= version + 1 &&
      (stream.lastLost ?? 0) <= version &&
      this.#model.histories.includes(history ?? '')
    );
  }

  #listSelected(): Stream[] {
    const { stream, prefix = '' } = this.#filter;
    return [...this.#model.streams]
      .filter(([name]) => name.startsWith(stream ?? prefix))
      .map(([, selected]) => selected);
  }

  /** Brings the read model up to date. Returns the code of the error if it cannot. */
  async #project(allowTruncated = false): Promise<string | undefined> {
    const table = this.#table;
    const consuming = this.#log.consume<Pick<Event, 'id'>>(
      'table',
      (entries, { end, history = null }) => {
        table.ids.push(...entries.map(({ data }) => data.id));
        Object.assign(table, { next: end, history });
      },
      {
        ...this.#filter,
        limit: 1 + this.#random.below(12),
        loadPosition: () => table,
        untilCaughtUp: true,
        allowTruncated,
        onError: () => undefined,
      },
    );
    return await consuming.then(() => undefined, toLoss);
  }

  async #rebuild(): Promise<void> {
    this.#table = createTable();
    this.#server.run({ op: 'journal.removeConsumer', name: 'table' });
    const [loss, streams] = [await this.#project(), this.#listSelected()];
    const hasLostUnnamed =
      Object.keys(this.#filter).length === 0 &&
      (getJournalState(this.#server.state).firstSeq > 1 || this.#model.lostSeqs.size > 0);
    assert.equal(loss, streams.every(isWhole) && !hasLostUnnamed ? undefined : 'forgotten');
    if (loss !== undefined) await this.#project(true);
    const kept = toIds(streams.flatMap(listKept));
    assert.deepEqual(sort(this.#table.ids), sort(kept));
    for (const id of this.#model.ids) if (!kept.includes(id)) this.#table.passedOver.add(id);
    this.outcomes.add(`rebuild: ${loss ?? 'exact'}`);
  }

  /** A consumer must neither pass an event, nor mix two clusters or histories. */
  async #catchUp(): Promise<void> {
    const loss = await this.#project();
    this.outcomes.add(`catch up: ${loss ?? 'exact'}`);
    if (loss !== undefined) return await this.#rebuild();
    const { ids, passedOver } = this.#table;
    assert.equal(new Set(ids).size, ids.length, 'the read model has an event twice');
    assert.deepEqual(
      ids.filter(id => !this.#model.ids.has(id)),
      [],
      'events of another history',
    );
    const all = toIds(this.#listSelected().flatMap(({ events }) => events));
    assert.deepEqual(
      all.filter(id => !ids.includes(id) && !passedOver.has(id)),
      [],
      'skipped events',
    );
  }
}
