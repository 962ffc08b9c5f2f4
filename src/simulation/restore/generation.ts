import { Readable } from 'node:stream';
import type { LogIndex, NodeId } from '../../common/types.ts';
import { dayMs } from '../../common/units.ts';
import type { Message } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { firstRetainedSeq, getJournal, readBatches } from '../../host/journal/journal-reader.ts';
import { beginJournal } from '../../host/journal/journal-transfer.ts';
import {
  captureBackup,
  captureState,
  StateBuilder,
} from '../../machines/runtime/encoding/snapshot-records.ts';
import { chooseBaseIndex, createRestoredState } from '../../machines/runtime/restored-state.ts';
import { InvariantChecker } from '../checkers/invariant-checker.ts';
import { SimulatedArchiveDirectory } from '../cluster/archive.ts';
import type { SimulatedSnapshot } from '../cluster/disk.ts';
import type { Environment } from '../cluster/environment.ts';
import { offlineHooks } from '../cluster/file-hooks.ts';
import { SimulatedServer } from '../cluster/server.ts';
import type { Coverage } from '../core/coverage.ts';
import { assertInvariant } from '../core/failure.ts';
import { Network } from '../core/network.ts';
import type { SimulationOptions } from '../core/options.ts';
import { decodeBatches, JournalModel } from './journal-model.ts';
import { Timeline } from './timeline.ts';

export type Backup = SimulatedSnapshot & { readonly journal: readonly ArchivedBatch[] };

/** Lets a cluster run beside others. */
type Surroundings = { readonly timeline?: Timeline; readonly deliver?: (message: Message) => void };

/** A restore needs clocks that differ by less than the time between two clusters. They differ by up to six days. */
const generationGapMs = 7 * dayMs;

export async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const collected: Item[] = [];
  for await (const item of items) collected.push(item);
  return collected;
}

/** One of a series of clusters, each of which replaces the one before. */
export class Generation {
  readonly number: number;
  readonly env: Environment;
  readonly servers: readonly SimulatedServer[];
  readonly journal = new JournalModel();
  readonly #timeline: Timeline;

  constructor(
    number: number,
    options: SimulationOptions,
    coverage: Coverage,
    { timeline = new Timeline(), deliver }: Surroundings = {},
  ) {
    this.number = number;
    this.#timeline = timeline;
    const { queue, now, fail } = timeline;
    const find = (id: NodeId) => this.servers.find(server => server.id === id);
    const deliverToOwn = (message: Message) => find(message.envelope.to)?.receive(message);
    this.env = {
      options,
      queue,
      network: new Network(options, queue, deliver ?? deliverToOwn),
      checker: new InvariantChecker(now, options.clockDrift, options.machines),
      coverage,
      directoryPrefix: '',
      now,
      getPeerData: id => find(id)?.peerData,
      misroute: () => undefined,
      powerLost: () => undefined,
      flushPromises: () => undefined,
      fail,
      trace: undefined,
    };
    const ids = Array.from({ length: options.serverCount }, (_, index) => `n${index}` as NodeId);
    this.servers = ids.map((_, index) => new SimulatedServer(index, ids, this.env));
    this.env.checker.setServers(this.servers);
    for (const server of this.servers) server.setWallClock(number * generationGapMs);
  }

  /** Restores the backup on each server. Call it before they start. */
  async restore({ position, records, journal }: Backup): Promise<void> {
    this.journal.restored = decodeBatches(journal);
    const builder = new StateBuilder();
    for (const record of records) builder.add(record);
    const state = builder.finish();
    const index = chooseBaseIndex(state, position.index) as LogIndex;
    const directory = new SimulatedArchiveDirectory();
    await beginJournal(directory.open(offlineHooks), state, Readable.from(journal), index);
    const restored = [...captureState(createRestoredState(state, index))];
    const snapshot = { position: { term: position.term, index }, records: restored };
    for (const server of this.servers) server.restore(snapshot, directory);
    this.env.checker.startAfter(snapshot.position);
  }

  /** Backs up a server, which may lag as the survivor of a `recover` can. A fault can prevent it. */
  backUp({ process }: SimulatedServer, onDone: (backup: Backup) => void): void {
    if (process === undefined) return;
    const { sources } = process;
    const [{ state }, { host }] = [sources, process.host];
    if (state.isMidEntry || state.appliedIndex === 0) return;
    const position = host.view().positionAt(state.appliedIndex as LogIndex);
    const records = [...captureBackup(state)];
    collect(readBatches(sources, firstRetainedSeq(sources), getJournal(state).lastSeq)).then(
      journal => onDone({ position, records, journal }),
      () => this.env.coverage.increment('backup interrupted'),
    );
  }

  /** Runs the healthy cluster until a call of the shipped client has ended. */
  async settle<Result>(call: Promise<Result>): Promise<Result> {
    let hasEnded = false;
    void Promise.allSettled([call]).then(() => {
      hasEnded = true;
    });
    await this.runFor(100 * this.env.options.timings.electionTimeoutMs, () => hasEnded);
    assertInvariant(hasEnded, `liveness: a call to cluster ${this.number} did not end`);
    return await call;
  }

  runFor(durationMs: number, isDone?: () => boolean): Promise<void> {
    return this.#timeline.runFor(durationMs, isDone);
  }
}
