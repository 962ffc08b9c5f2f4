import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { createBackup } from '../../src/cli/backup/backup.ts';
import { restoreBackup } from '../../src/cli/backup/restore-backup.ts';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { Random } from '../../src/simulation/core/random.ts';
import { until } from '../fixtures/until.ts';
import { AcknowledgedWrites, WrongAnswer } from './acknowledged.ts';
import { InProcessCluster, ids } from './in-process-cluster.ts';
import { corruptedVariants, type Mutation, type MutationContext, mutations } from './mutations.ts';

/* Each trial stops one server of three, corrupts its files in one way and restarts it. */

const victim = 'n1';
const other = 'n2';
const recoveryTimeoutMs = 60_000;
const olderCopiesMax = 2;
const replaceEvery = 12;
const leadEvery = 3;

export type Trial = {
  readonly what: string;
  readonly outcome: 'healed' | 'refused' | 'not applicable' | 'FAILED';
  readonly tookMs: number;
  /** The failure, or the error message with which the server refused to run. */
  readonly text: string;
};

export async function runCorruptionTrials(
  options: { readonly seed: number; readonly count: number },
  onTrial: (trial: Trial) => void,
): Promise<void> {
  const random = new Random(options.seed);
  const chosen = sampleMutations(mutations, options.count, random);
  const cluster = await InProcessCluster.start();
  try {
    const run = new CorruptionRun(cluster, random);
    await run.fill();
    for (const mutation of chosen) {
      const startedAt = performance.now();
      const trial = await run.runTrial(mutation).catch((error: Error) => ({
        outcome: 'FAILED' as const,
        text: error.stack ?? error.message,
      }));
      onTrial({ what: mutation.what, tookMs: performance.now() - startedAt, ...trial });
      if (trial.outcome === 'FAILED') await run.resetVictim();
    }
    for (const trial of await run.tryBackups(options.count / mutations.length)) onTrial(trial);
  } catch (error) {
    const serverLog = ids.map(id => cluster.readLog(id).slice(-3000)).join('\n');
    throw new Error(`${(error as Error).stack}\n${serverLog}`);
  } finally {
    await cluster.stop();
  }
}

/** Samples `count` mutations uniformly, preserving their order. */
function sampleMutations(all: readonly Mutation[], count: number, random: Random): Mutation[] {
  const ranked = all.map(mutation => ({ mutation, lot: random.next() }));
  const limit =
    ranked.map(({ lot: rank }) => rank).sort((a, b) => a - b)[Math.max(0, count - 1)] ?? 1;
  return ranked.filter(({ lot: rank }) => rank <= limit).map(({ mutation }) => mutation);
}

type Outcome = Pick<Trial, 'outcome' | 'text'>;

class CorruptionRun {
  readonly #cluster: InProcessCluster;
  readonly #random: Random;
  readonly #acknowledged: AcknowledgedWrites;
  /** Copies of the victim's data directory, newest first. */
  #copies: string[] = [];
  #copyCount = 0;
  #trialCount = 0;
  #refusalCount = 0;

  constructor(cluster: InProcessCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#acknowledged = new AcknowledgedWrites(cluster);
  }

  /**
   * Writes enough data for several files of each kind, and saves directory copies from two boots.
   */
  async fill(): Promise<void> {
    await this.#waitUntilGreen();
    for (let boot = 0; boot < olderCopiesMax; boot += 1) {
      for (let batch = 0; batch < 15; batch += 1) await this.#acknowledged.write(20);
      await this.#restartVictim();
    }
    for (let batch = 0; batch < 10; batch += 1) await this.#acknowledged.write(20);
  }

  async runTrial(mutation: Mutation): Promise<Outcome> {
    this.#trialCount += 1;
    while (this.#copies.length < olderCopiesMax) await this.#restartVictim();
    const isKilled = this.#random.chance(0.5);
    await this.#stopVictim(isKilled);
    const [, ...older] = this.#copies;
    const context: MutationContext = {
      victim: this.#cluster.dataDirectory(victim),
      other: this.#cluster.dataDirectory(other),
      older,
      random: this.#random,
    };
    const damage = mutation.apply(context);
    await this.#acknowledged.write(3);
    const logOffset = this.#cluster.readLog(victim).length;
    const message = await this.#cluster.startServer(victim);
    const serverLog = (): string => this.#cluster.readLog(victim).slice(logOffset);
    if (message !== undefined) return this.#checkRefusal(mutation, message);
    const fatal = await this.#waitForRecovery();
    if (fatal !== undefined) return this.#checkRefusal(mutation, fatal);
    if (damage === undefined) return { outcome: 'not applicable', text: '' };
    if (mutation.expected === 'refuses')
      throw new Error(`the server should have refused to run; its log:\n${serverLog()}`);
    if (this.#trialCount % leadEvery === 0) await this.#letVictimLead();
    const isReported =
      serverLog().includes(damage.file) || /entries \d+ to \d+ are missing/.test(serverLog());
    // Require a corruption report only after a clean shutdown. After a crash the newest file may
    // end anywhere, so only the peers can detect a truncation.
    if (damage.isTold && !isReported && !isKilled)
      throw new Error(
        `the server did not report the corruption of ${damage.file}:\n${serverLog()}`,
      );
    return { outcome: 'healed', text: '' };
  }

  /** Replaces the corrupted server after a failed trial, so that the next trial is unaffected. */
  async resetVictim(): Promise<void> {
    await this.#cluster.stopServer(victim);
    await this.#replace();
  }

  async #restartVictim(): Promise<void> {
    await this.#stopVictim(false);
    await this.#cluster.startServer(victim);
    await this.#waitUntilGreen();
  }

  async #stopVictim(isKilled: boolean): Promise<void> {
    if (isKilled) await this.#cluster.crashServer(victim);
    else await this.#cluster.stopServer(victim);
    this.#copyCount += 1;
    const copy = join(this.#cluster.folder, 'copies', String(this.#copyCount));
    cpSync(this.#cluster.dataDirectory(victim), copy, { recursive: true });
    this.#copies.unshift(copy);
    for (const old of this.#copies.splice(olderCopiesMax + 1)) rmSync(old, { recursive: true });
  }

  /**
   * Waits for the victim to recover and checks that no read returns wrong data meanwhile. Returns
   * the fatal error message if the server stops instead.
   */
  async #waitForRecovery(): Promise<string | undefined> {
    const poll = async (): Promise<{ fatal: string | undefined } | undefined> => {
      const fatal = this.#cluster.fatalError(victim);
      if (fatal !== undefined) return { fatal };
      await this.#acknowledged.areReadable();
      const isHealed = await this.#acknowledged.areReadable(victim);
      return isHealed && (await this.#health()).health === 'GREEN' ? { fatal } : undefined;
    };
    const { fatal } = await until('the server to recover', poll, recoveryTimeoutMs).catch(
      async error => {
        const serverLog = this.#cluster.readLog(victim).slice(-3000);
        if (error instanceof WrongAnswer) throw error;
        const { problem } = this.#acknowledged;
        throw new Error(
          `${error.message}; ${problem}; ${(await this.#health()).reason}\n${serverLog}`,
        );
      },
    );
    if (fatal !== undefined) return fatal;
    await this.#acknowledged.write(2);
    for (const id of ids)
      await until(id, () => this.#acknowledged.areReadable(id), recoveryTimeoutMs);
    return undefined;
  }

  async #checkRefusal({ expected }: Mutation, message: string): Promise<Outcome> {
    await this.#cluster.stopServer(victim);
    if (expected === 'heals')
      throw new Error(`the server should have repaired itself, but refused to run: ${message}`);
    const isActionable = !message.includes('\n') && /restore|replace|choose/.test(message);
    if (!isActionable) throw new Error(`the error message does not say what to do: ${message}`);
    await until(
      'the other servers to serve reads',
      () => this.#acknowledged.areReadable(),
      recoveryTimeoutMs,
    );
    this.#refusalCount += 1;
    if (this.#refusalCount % replaceEvery === 0) await this.#replace();
    else await this.#restoreDirectory();
    return { outcome: 'refused', text: message };
  }

  /** Follows the first remedy in the error message: restore the directory as it was. */
  async #restoreDirectory(): Promise<void> {
    const directory = this.#cluster.dataDirectory(victim);
    rmSync(directory, { recursive: true, force: true });
    cpSync(this.#copies[0] ?? '', directory, { recursive: true });
    const message = await this.#cluster.startServer(victim);
    if (message !== undefined)
      throw new Error(`the server refused to start with its restored directory: ${message}`);
    const fatal = await this.#waitForRecovery();
    if (fatal !== undefined)
      throw new Error(`the server stopped after its directory was restored: ${fatal}`);
  }

  /** Follows the second remedy in the error message: an empty directory and `member replace`. */
  async #replace(): Promise<void> {
    rmSync(this.#cluster.dataDirectory(victim), { recursive: true, force: true });
    this.#copies = [];
    await this.#cluster.startServer(victim);
    await until('the replacement to be accepted', async () => {
      const path = `/v1/members/${victim}/replace`;
      const { status } = await this.#cluster.send('POST', path, {});
      return status < 300;
    });
    const fatal = await this.#waitForRecovery();
    if (fatal !== undefined) throw new Error(`the server stopped after being replaced: ${fatal}`);
  }

  /** Makes the corrupted server the leader, so that linearizable reads use its repaired files. */
  async #letVictimLead(): Promise<void> {
    await until('the victim to become leader', async () => {
      const { leader } = await this.#health();
      if (leader === victim) return true;
      await this.#cluster.send('POST', '/v1/leader/transfer', { to: victim });
      return false;
    });
    await until(
      'all acknowledged writes to be readable',
      () => this.#acknowledged.areReadable(),
      recoveryTimeoutMs,
    );
  }

  async #health(): Promise<{ health: string; reason: string; leader: string | null }> {
    return JSON.parse((await this.#cluster.send('GET', '/v1/cluster')).text);
  }

  async #waitUntilGreen(): Promise<void> {
    await until('GREEN health', async () => (await this.#health()).health === 'GREEN');
  }

  /**
   * Corrupts a backup in a random `fraction` of the known ways, and checks that restore rejects it.
   */
  async tryBackups(fraction: number): Promise<Trial[]> {
    const { folder, configurationPath: config } = this.#cluster;
    const path = join(folder, 'a.backup');
    await createBackup(path, { config });
    const content = readFileSync(path);
    const trials: Trial[] = [];
    for (const { how: description, broken: corrupted } of corruptedVariants(
      basename(path),
      content,
      this.#random,
    )) {
      if (!this.#random.chance(fraction)) continue;
      writeFileSync(path, corrupted);
      const dataDir = join(folder, 'restored');
      const startedAt = performance.now();
      const message = await restoreBackup(path, { config, dataDir }).then(
        () => 'the corrupt backup was restored',
        (error: Error) => (error instanceof StartupError ? undefined : error.stack),
      );
      rmSync(dataDir, { recursive: true, force: true });
      const outcome = message === undefined ? 'refused' : 'FAILED';
      const tookMs = performance.now() - startedAt;
      trials.push({ what: `the backup ${description}`, outcome, tookMs, text: message ?? '' });
    }
    return trials;
  }
}
