import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { type Point, readPoint } from '../../../../src/cli/backup/continuous/read-point.ts';
import { StoreError } from '../../../../src/cli/backup/continuous/store.ts';
import { StartupError } from '../../../../src/common/errors/startup-error.ts';
import { dayMs, hourMs } from '../../../../src/common/units.ts';
import { Random } from '../../../../src/simulation/core/random.ts';
import { BackedUpLog, computeHash, loadItems } from './harness.ts';

const firstSeed = Number(process.env['BACKUP_SEED'] ?? 1);
const seedCount = Number(process.env['BACKUP_SEEDS'] ?? 10);
const [roundCount, keepMs] = [14, 20_000];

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
  #isDamaged = false;

  constructor(seed: number, outcomes: Set<string>) {
    this.#random = new Random(seed);
    this.#outcomes = outcomes;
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
        log.write(random.below(3));
      }
      const promised = await this.#listStored(keepMs);
      const isComplete = await this.#backUp();
      const stored = await this.#listStored();
      assert.deepEqual(
        promised.filter(index => !stored.includes(index)),
        [],
        'pruned too early',
      );
      await this.#checkNewest(isComplete);
      await this.#checkPoint(stored);
    }
    if (/deleted/.test(log.reports.join())) this.#outcomes.add('pruned');
  }

  #injectFault(): void {
    const [log, random] = [this.#log, this.#random];
    const stepMs = Math.round(random.pick([900, 8000, hourMs, 30 * dayMs]) * random.between(-1, 1));
    const keys = log.store.listKeys(random.pick(['', 'journal']));
    if (random.chance(0.05)) {
      this.#discarded.push(new Map(log.points));
      log.rollBack(Math.max(3, log.index - random.below(8))).write(random.below(10));
    } else if (random.chance(0.08) && keys.length > 0) {
      log.store.damage(keys[random.below(keys.length)]);
      this.#isDamaged = true;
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

  /** The command has no local state, so a kill is a store that fails from some request on. */
  async #backUp(): Promise<boolean> {
    const { store } = this.#log;
    const { put } = store;
    if (this.#random.chance(0.3)) store.failsFrom = store.requestCount + this.#random.below(20);
    store.put = async (key, bytes) => {
      await put.call(store, key, bytes);
      if (this.#random.chance(0.04)) throw new StoreError('the response is lost', true);
    };
    try {
      await this.#log.backUp(keepMs);
      return true;
    } catch (error) {
      const isFork = this.#discarded.length > 0 && /rolled back/.test(`${error}`);
      assert.ok(isFork || error instanceof StoreError, error as Error);
      this.#outcomes.add(isFork ? 'fork' : 'killed');
      return false;
    } finally {
      Object.assign(store, { put, failsFrom: Infinity });
    }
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
      stored.includes(index + 1) && ranges.every(({ last }) => last !== index) && !this.#isDamaged;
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
      const [index, data] = [
        point.index ?? state.appliedIndex,
        { hash: computeHash(state), journal },
      ];
      assert.ok(
        [log.points, ...discarded].some(points => isDeepStrictEqual(points.get(index), data)),
        `no history had the data restored for ${index}`,
      );
      return index;
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      const offered = error.message.match(/(?<=--index )\d+(?=:)/g)?.map(Number);
      const hasDamage = /is damaged/.test(reports.join());
      const mayBeAbsent = point.atMs !== undefined && this.#discarded.length > 0;
      assert.ok(offered || hasDamage || mayBeAbsent, error);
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
    for (const outcome of ['pruned', 'fork', 'killed', 'ambiguous', 'damaged'])
      t.true(outcomes.has(outcome), outcome);
});
