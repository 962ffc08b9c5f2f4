import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Point } from '../../../src/backup/restore/read-point.ts';
import { verifyCatalog } from '../../../src/backup/restore/verify.ts';
import { StoreError } from '../../../src/backup/stores/store.ts';
import { objectTargetBytes } from '../../../src/backup/target/objects.ts';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { dayMs, hourMs } from '../../../src/common/units.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { BackedUpLog, computeHash, type JournalObject, loadItems, readPoint } from '../harness.ts';

const [roundCount, keepMs] = [14, 20_000];
const streams = [undefined, 'orders/1', 'orders/2', 'logs/a', 'logs/b', 'logs/audit/a'];
/** A batch has about 110 bytes, so writers with different sizes cut objects at different places. */
const objectSizes = [150, 300, 500, objectTargetBytes] as const;

/**
 * With `rollbacks`, most rounds roll the disks back, and trim and compact before the next backup.
 * With `losses`, ranges are also declared lost, and streams deleted.
 */
export type Focus = 'faults' | 'rollbacks' | 'losses';

/** Runs one seed, and adds the kinds of events that it has met to `outcomes`. */
export const runTrial = (seed: number, focus: Focus, outcomes = new Set<string>()): Promise<void> =>
  new Trial(seed, focus, outcomes).run();

/** Like a single server, it sends no state hashes, which would catch some wrong restores. */
class UnhashedLog extends BackedUpLog {
  override async readLog(after?: number) {
    return { ...(await super.readLog(after)), checkpoint: undefined };
  }
}

/** Backs up a cluster through random faults. In real time, each command takes a second. */
class Trial {
  readonly #random: Random;
  /** Draws for concurrent tasks, whose order varies. That must not change the cluster's history. */
  readonly #timing: Random;
  readonly #log = new UnhashedLog();
  /** The points of each history that a rollback has discarded. */
  readonly #discarded: BackedUpLog['points'][] = [];
  readonly #outcomes: Set<string>;
  /** Whether the disks may be rolled back and objects damaged. */
  readonly #isHarsh: boolean;
  readonly #focus: Focus;
  #damagedCount = 0;

  constructor(seed: number, focus: Focus, outcomes: Set<string>) {
    this.#focus = focus;
    this.#random = new Random(seed);
    this.#timing = new Random(seed + 1e6);
    this.#outcomes = outcomes;
    this.#isHarsh = seed % 2 === 0;
  }

  async run(): Promise<void> {
    const [log, random] = [this.#log, this.#random];
    await log
      .stepClock(1000 * dayMs)
      .write()
      .backUp();
    for (let round = 0; round < roundCount; round += 1) {
      for (let count = random.below(4); count > 0; count -= 1) {
        this.#injectFault();
        this.#changeJournal();
      }
      if (this.#focus === 'rollbacks') await this.#concealRollback();
      const earlier = await this.#listStored();
      const isComplete = await this.#backUpBesideOthers();
      const stored = await this.#listStored();
      await this.#checkKept(earlier);
      await this.#checkNewest(isComplete);
      await this.#checkPoint(stored);
      // The oldest point needs the most entries that the cluster has trimmed since.
      if (stored[0] !== undefined) await this.#restore({ index: stored[0] });
      await this.#checkBases();
      if (random.chance(0.2)) await this.#checkVerification();
    }
    await this.#checkForgotten();
    if (/deleted/.test(log.reports.join())) this.#outcomes.add('pruned');
    if (/cannot prove/.test(log.reports.join())) this.#outcomes.add('unproven');
  }

  async #concealRollback(): Promise<void> {
    const [log, random] = [this.#log, this.#random];
    // The refusal advises another target.
    if ((await log.readCatalog()).fork !== undefined) {
      log.store.objects.clear();
      await log.backUp();
    }
    if (random.chance(0.4)) return;
    const copyIndex = Math.max(3, log.index - random.below(6));
    const writeLogs = (count: number) => log.write(count, random.pick(['logs/a', 'logs/b']));
    writeLogs(random.below(3));
    if (random.chance(0.3)) this.#hideEntries();
    if (random.chance(0.7)) log.compact();
    await this.#backUp();
    const { index, journal } = log;
    this.#discarded.push(new Map(log.points));
    log.rollBack(copyIndex);
    // The cluster passes the target, so that neither its log nor its journal is too short.
    while (log.index < index || log.journal.lastSeq < journal.lastSeq)
      if (random.chance(0.3)) this.#changeJournal();
      else writeLogs(1);
    random.pick<() => unknown>([
      () => log.trim('logs/'),
      () =>
        log.do({ op: 'journal.setRule', prefix: 'logs/', maxAgeMs: dayMs }) &&
        log.expireGroup('logs/'),
      () => log.do({ op: 'journal.trim', before: journal.lastSeq + 1 }),
      () => undefined,
    ])();
    log.compact();
  }

  #injectFault(): void {
    const [log, random] = [this.#log, this.#random];
    const stepMs = Math.round(random.pick([900, 8000, hourMs, 30 * dayMs]) * random.between(-1, 1));
    const keys = log.store.listKeys(random.pick(['', 'journal']));
    if (this.#isHarsh && random.chance(0.05)) {
      this.#discarded.push(new Map(log.points));
      log.rollBack(Math.max(3, log.index - random.below(8))).write(random.below(10));
    } else if (this.#isHarsh && random.chance(0.12) && keys.length > 0) {
      const key = keys[random.below(keys.length)] ?? '';
      log.store.damage(key);
      this.#damagedCount += 1;
    }
    random.pick<() => unknown>([
      () => log.stepClock(stepMs),
      () => log.stepClock(stepMs).write(random.below(2)).stepClock(-stepMs),
      () => log.elect(random.pick([0, stepMs])),
      () => log.do({ op: 'journal.trim', before: 1 + random.below(log.journal.lastSeq + 1) }),
      () => log.compact(),
      () => log.write(3),
    ])();
  }

  #changeJournal(): void {
    const random = this.#random;
    for (let writes = random.below(3); writes > 0; writes -= 1)
      this.#log.write(1, streams[random.below(streams.length)]);
    if (random.chance(0.5)) this.#hideEntries();
    if (this.#focus === 'losses' && random.chance(0.4)) this.#loseEntries();
  }

  #loseEntries(): void {
    const [log, random] = [this.#log, this.#random];
    const lastSeq = Math.max(1, log.journal.lastSeq - random.below(16));
    log.declareLost(Math.max(1, lastSeq - random.below(4)), lastSeq);
    if (random.chance(0.3)) log.deleteStream(random.pick(['orders/1', 'logs/b']));
  }

  #hideEntries(): void {
    const [log, random] = [this.#log, this.#random];
    const before = Math.max(1, log.journal.lastSeq + 1 - random.below(16));
    const prefix = random.pick(['logs/', 'logs/audit/', 'orders/']);
    random.pick<() => unknown>([
      () => log.trim(random.pick(['logs/', 'logs/a', 'orders/1']), before),
      () =>
        log.do({ op: 'journal.setRule', prefix, maxAgeMs: random.chance(0.7) ? dayMs : undefined }),
      () => log.expireGroup(log.journal.rules.has(prefix) ? prefix : '', before),
      () => log.trim('orders/2').run({ type: 'erase' }),
    ])();
  }

  /** Meanwhile, the journal may change, and another backup and a restore of the oldest point may run. */
  async #backUpBesideOthers(): Promise<boolean> {
    const random = this.#random;
    if (random.chance(0.6)) return this.#backUp();
    const [index] = await this.#listStored();
    const afterDelay = async <Result>(run: () => Promise<Result>): Promise<Result> => {
      for (let turns = this.#timing.below(40); turns > 0; turns -= 1) await setImmediate();
      return run();
    };
    // After a gap, both writers store a base.
    for (let count = 0; count < 3; count += 1) this.#changeJournal();
    if (random.chance(0.5)) this.#log.compact();
    const { store } = this.#log;
    const { put } = store;
    let startSecond = (): void => undefined;
    const second = new Promise<void>(resolve => {
      startSecond = resolve;
    }).then(() => {
      this.#changeJournal();
      this.#hideEntries();
      return this.#tryBackUp();
    });
    // Uploads take different times, so either writer can overtake the other.
    store.put = (key, bytes) => {
      if (this.#timing.chance(0.5)) startSecond();
      return afterDelay(() => put.call(store, key, bytes));
    };
    const [isComplete] = await Promise.all([
      second,
      afterDelay(() => this.#tryBackUp()).finally(startSecond),
      random.chance(0.3) && afterDelay(async () => startSecond()),
      index && afterDelay(() => this.#restore({ index })),
    ]).finally(() => Object.assign(store, { put }));
    return isComplete;
  }

  /** The command has no local state, so a kill is a store that fails from some request on. */
  async #backUp(): Promise<boolean> {
    const { store } = this.#log;
    const { put } = store;
    if (this.#random.chance(0.3)) store.failsFrom = store.requestCount + this.#random.below(20);
    store.put = async (key, bytes) => {
      await put.call(store, key, bytes);
      if (this.#timing.chance(0.04)) throw new StoreError('the response is lost', true);
    };
    const { get } = store;
    if (this.#random.chance(0.1)) store.get = () => Promise.reject(new StoreError('denied', false));
    return this.#tryBackUp().finally(() => Object.assign(store, { get, put, failsFrom: Infinity }));
  }

  async #tryBackUp(): Promise<boolean> {
    try {
      await this.#log.backUp(keepMs, this.#timing.pick(objectSizes));
      return true;
    } catch (error) {
      const isFork = this.#discarded.length > 0 && /rolled back/.test(`${error}`);
      assert.ok(isFork || error instanceof StoreError, error as Error);
      this.#outcomes.add(isFork ? 'fork' : 'killed');
      return false;
    }
  }

  async #checkForgotten(): Promise<void> {
    if (this.#damagedCount > 0 || this.#discarded.length > 0) return;
    await this.#log.outlast(keepMs);
    assert.deepEqual(this.#log.listLeftovers(), [], 'hidden entries have outlasted --keep');
    assert.deepEqual(await this.#log.verify(), []);
    await this.#log.expectRestore({});
    this.#outcomes.add('forgotten');
  }

  /** Points within `keepMs` must stay. The replacement of a damaged object may lack their entries. */
  async #checkKept(earlier: readonly number[]): Promise<void> {
    // A rollback takes back commands, but not the time that they took.
    if (this.#discarded.length > 0) return;
    const kept = await this.#listStored(this.#damagedCount > 0);
    const promised = this.#listCommands().slice(-keepMs / 1000 - 1);
    const pruned = promised.filter(index => earlier.includes(index) && !kept.includes(index));
    assert.deepEqual(pruned, [], 'pruned too early');
  }

  #listCommands(): number[] {
    return this.#log.entries.filter(({ kind }) => kind === 'command').map(({ index }) => index);
  }

  async #listStored(allowsJournalLoss = false): Promise<number[]> {
    const catalog = await this.#log.readCatalog();
    const { ranges } = allowsJournalLoss ? catalog.allowJournalLoss() : catalog;
    return this.#listCommands().filter(index =>
      ranges.some(({ first, last }) => first <= index && index <= last),
    );
  }

  async #checkNewest(isComplete: boolean): Promise<void> {
    const result = await this.#restore({}, isComplete ? [] : this.#discarded);
    if (isComplete && result !== undefined) assert.equal(result, this.#log.index);
  }

  /** A base is the first point to miss the entries that a later state has hidden. */
  async #checkBases(): Promise<void> {
    const { listedBases, bases } = await this.#log.readCatalog();
    if (bases.length < listedBases.length) this.#outcomes.add('replaced');
    for (const { index } of listedBases.slice(-3)) await this.#restore({ index });
  }

  async #checkPoint(stored: readonly number[]): Promise<void> {
    const index = stored[this.#timing.below(stored.length)];
    if (index === undefined || (await this.#restore({ index })) === undefined) return;
    const { wallMs } = this.#log.entries[index - 1] ?? assert.fail();
    const { ranges } = await this.#log.readCatalog();
    const isInside =
      stored.includes(index + 1) &&
      ranges.every(({ last }) => last !== index) &&
      this.#damagedCount === 0;
    const result = await this.#restore({
      atMs: wallMs + (isInside ? this.#timing.below(1000) : 0),
    });
    if (this.#discarded.length > 0 || result === undefined) return;
    // The no-ops after a command have no time, and change no data.
    const findCommand = (last: number) =>
      this.#log.entries.slice(0, last).findLast(({ kind }) => kind === 'command')?.index;
    assert.ok(
      [result].flat().map(findCommand).includes(index),
      `the time of ${index} gave ${result}`,
    );
  }

  /** Verification must pass unless objects were damaged, and each point that it lists must restore. */
  async #checkVerification(): Promise<void> {
    const [log, random] = [this.#log, this.#timing];
    const { catalog, problems } = await verifyCatalog(log.options, await log.readCatalog());
    if (this.#damagedCount === 0) assert.deepEqual(problems, []);
    for (const { first, last } of catalog.ranges) {
      const index = random.pick([first, first + random.below(last - first + 1)]);
      assert.equal(await this.#restore({ index }), index);
    }
  }

  /** Returns the restored index, those that a refusal offers, or undefined for another reason. */
  async #restore(
    point: Point,
    discarded = this.#discarded,
  ): Promise<number | number[] | undefined> {
    const log = this.#log;
    const reports: string[] = [];
    try {
      const options = { ...log.options, report: (text: string) => reports.push(text) };
      const { state, journal } = await readPoint(options, point, loadItems);
      const [index, hash] = [point.index ?? state.appliedIndex, computeHash(state)];
      const isRestored = (data?: { hash: string; journal: JournalObject[] }): boolean =>
        data?.hash === hash && isDeepStrictEqual(data.journal, journal);
      assert.ok(
        [log.points, ...discarded].some(points => isRestored(points.get(index))),
        `no history had the data restored for ${index}`,
      );
      return index;
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      const offered = error.message.match(/(?<=--index )\d+(?=:)/g)?.map(Number);
      const hasDamage = /is damaged/.test(reports.join());
      const mayBeAbsent = point.atMs !== undefined && this.#discarded.length > 0;
      const hasExpired =
        point.index !== undefined && !(await this.#listStored()).includes(point.index);
      assert.ok(offered || hasDamage || mayBeAbsent || hasExpired, error);
      if (offered || hasDamage) this.#outcomes.add(offered ? 'ambiguous' : 'damaged');
      return offered;
    }
  }
}
