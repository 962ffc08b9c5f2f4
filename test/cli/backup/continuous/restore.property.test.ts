import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { type BackupObject, parseObject } from '../../../../src/cli/backup/continuous/objects.ts';
import { type Point, readPoint } from '../../../../src/cli/backup/continuous/read-point.ts';
import { StoreError } from '../../../../src/cli/backup/continuous/store.ts';
import { StartupError } from '../../../../src/common/errors/startup-error.ts';
import { dayMs, hourMs } from '../../../../src/common/units.ts';
import { Random } from '../../../../src/simulation/core/random.ts';
import { BackedUpLog, computeHash, type JournalObject, loadItems } from './harness.ts';

const firstSeed = Number(process.env['BACKUP_SEED'] ?? 1);
const seedCount = Number(process.env['BACKUP_SEEDS'] ?? 10);
const [roundCount, keepMs] = [14, 20_000];
const streams = [undefined, 'orders/1', 'orders/2', 'logs/a', 'logs/b', 'logs/audit/a'];

/** Like a single server, it sends no state hashes, which would catch some wrong restores. */
class UnhashedLog extends BackedUpLog {
  override async readLog(after?: number) {
    return { ...(await super.readLog(after)), checkpoint: undefined };
  }
}

/** Backs up a cluster through random faults. In real time, each command takes a second. */
class Trial {
  readonly #random: Random;
  readonly #log = new UnhashedLog();
  /** The points of each history that a rollback has discarded. */
  readonly #discarded: BackedUpLog['points'][] = [];
  readonly #outcomes: Set<string>;
  /** Whether the disks may be rolled back and objects damaged. */
  readonly #isHarsh: boolean;
  readonly #damaged: BackupObject[] = [];
  readonly #unrepairable = new Set<number>();

  constructor(seed: number, outcomes: Set<string>) {
    this.#random = new Random(seed);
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
        for (let writes = random.below(3); writes > 0; writes -= 1)
          log.write(1, streams[random.below(streams.length)]);
        if (random.chance(0.5)) this.#hideEntries();
      }
      this.#noteUnrepairable();
      const promised = await this.#listStored(keepMs);
      const isComplete = await this.#backUpBesideOthers();
      const stored = await this.#listStored();
      assert.deepEqual(
        promised.filter(index => !stored.includes(index)),
        [],
        'pruned too early',
      );
      await this.#checkNewest(isComplete);
      await this.#checkPoint(stored);
      // The oldest point needs the most entries that the cluster has trimmed since.
      if (stored[0] !== undefined) await this.#restore({ index: stored[0] });
    }
    await this.#checkForgotten();
    if (/deleted/.test(log.reports.join())) this.#outcomes.add('pruned');
  }

  #injectFault(): void {
    const [log, random] = [this.#log, this.#random];
    const stepMs = Math.round(random.pick([900, 8000, hourMs, 30 * dayMs]) * random.between(-1, 1));
    const keys = log.store.listKeys(random.pick(['', 'journal']));
    if (this.#isHarsh && random.chance(0.05)) {
      this.#discarded.push(new Map(log.points));
      log.rollBack(Math.max(3, log.index - random.below(8))).write(random.below(10));
    } else if (this.#isHarsh && random.chance(0.08) && keys.length > 0) {
      const key = keys[random.below(keys.length)] ?? '';
      log.store.damage(key);
      this.#damaged.push(parseObject({ key, sizeBytes: 0 }) ?? assert.fail());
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

  /** Meanwhile, another backup may run, and a restore of the oldest point, which may expire. */
  async #backUpBesideOthers(): Promise<boolean> {
    const random = this.#random;
    if (random.chance(0.6)) return this.#backUp();
    const [index] = await this.#listStored();
    const afterDelay = async <Result>(run: () => Promise<Result>): Promise<Result> => {
      for (let turns = random.below(40); turns > 0; turns -= 1) await setImmediate();
      return run();
    };
    const [isComplete] = await Promise.all([
      afterDelay(() => this.#tryBackUp()),
      afterDelay(() => this.#tryBackUp()),
      index && afterDelay(() => this.#restore({ index })),
    ]);
    return isComplete;
  }

  /** The command has no local state, so a kill is a store that fails from some request on. */
  async #backUp(): Promise<boolean> {
    const { store } = this.#log;
    const { put } = store;
    if (this.#random.chance(0.3)) store.failsFrom = store.requestCount + this.#random.below(20);
    store.put = async (key, bytes) => {
      await put.call(store, key, bytes);
      if (this.#random.chance(0.04)) throw new StoreError('the response is lost', true);
    };
    const { get } = store;
    if (this.#random.chance(0.1)) store.get = () => Promise.reject(new StoreError('denied', false));
    return this.#tryBackUp().finally(() => Object.assign(store, { get, put, failsFrom: Infinity }));
  }

  async #tryBackUp(): Promise<boolean> {
    try {
      await this.#log.backUp(keepMs);
      return true;
    } catch (error) {
      const isFork = this.#discarded.length > 0 && /rolled back/.test(`${error}`);
      assert.ok(isFork || error instanceof StoreError, error as Error);
      this.#outcomes.add(isFork ? 'fork' : 'killed');
      return false;
    }
  }

  async #checkForgotten(): Promise<void> {
    if (this.#damaged.length > 0 || this.#discarded.length > 0) return;
    await this.#log.outlast(keepMs);
    assert.deepEqual(this.#log.listLeftovers(), [], 'hidden entries have outlasted --keep');
    assert.deepEqual(await this.#log.verify(), []);
    await this.#log.expectRestore({});
    this.#outcomes.add('forgotten');
  }

  async #listStored(ageMaxMs = Infinity): Promise<number[]> {
    const { ranges } = await this.#log.readCatalog();
    // A rollback takes back commands, but not the time that they took.
    if (ageMaxMs < Infinity && this.#discarded.length > 0) return [];
    return this.#log.entries
      .filter(({ kind }) => kind === 'command')
      .slice(-ageMaxMs / 1000 - 1)
      .map(({ index }) => index)
      .filter(index => ranges.some(({ first, last }) => first <= index && index <= last));
  }

  async #checkNewest(isComplete: boolean): Promise<void> {
    const result = await this.#restore({}, isComplete ? [] : this.#discarded);
    if (isComplete && result !== undefined) assert.equal(result, this.#log.index);
  }

  async #checkPoint(stored: readonly number[]): Promise<void> {
    const index = stored[this.#random.below(stored.length)];
    if (index === undefined || (await this.#restore({ index })) === undefined) return;
    const { wallMs } = this.#log.entries[index - 1] ?? assert.fail();
    const { ranges } = await this.#log.readCatalog();
    const isInside =
      stored.includes(index + 1) &&
      ranges.every(({ last }) => last !== index) &&
      this.#damaged.length === 0;
    const result = await this.#restore({
      atMs: wallMs + (isInside ? this.#random.below(1000) : 0),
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

  /** The cluster cannot replace the entries of a damaged object that it has hidden meanwhile. */
  #noteUnrepairable(): void {
    const visible = this.#log.points.get(this.#log.index)?.journal.map(({ seq }) => seq) ?? [];
    for (const object of this.#damaged.filter(object => object.kind === 'journal'))
      for (let seq = object.first; seq <= object.last; seq += 1)
        if (!visible.includes(seq)) this.#unrepairable.add(seq);
  }

  #withoutUnrepairable(entries: readonly JournalObject[]): JournalObject[] {
    return entries.filter(({ seq }) => !this.#unrepairable.has(seq));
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
      const restored = this.#withoutUnrepairable(journal as JournalObject[]);
      const isRestored = (data?: { hash: string; journal: JournalObject[] }): boolean =>
        data?.hash === hash && isDeepStrictEqual(this.#withoutUnrepairable(data.journal), restored);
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

test('under random faults, each restore gives the true state or fails with the reason', async t => {
  const outcomes = new Set<string>();
  const failures: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + seedCount; seed += 1) {
    // This restarts the timeout, so that any number of seeds can run.
    t.timeout(300_000);
    await new Trial(seed, outcomes)
      .run()
      .catch(error => failures.push(`BACKUP_SEED=${seed} BACKUP_SEEDS=1: ${error.message}`));
  }
  t.deepEqual(failures, []);
  if (seedCount >= 10)
    for (const outcome of ['pruned', 'forgotten', 'fork', 'killed', 'ambiguous', 'damaged'])
      t.true(outcomes.has(outcome), outcome);
});
