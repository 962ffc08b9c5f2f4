import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { backup } from '../../src/cli/backup/backup.ts';
import { restoreBackup } from '../../src/cli/backup/restore-backup.ts';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { Random } from '../../src/simulation/core/random.ts';
import { until } from '../fixtures/until.ts';
import { Acknowledged, WrongAnswer } from './acknowledged.ts';
import { HostedCluster, ids } from './hosted-cluster.ts';
import { damagesOf, type Mutation, mutations, type Scene } from './mutations.ts';

/* Each trial stops one server of three, corrupts its files in one way and restarts it. */

const victim = 'n1';
const other = 'n2';
const healMs = 60_000;
const olderMax = 2;
const replaceEvery = 12;
const leadEvery = 3;

export type Trial = {
  readonly what: string;
  readonly outcome: 'healed' | 'refused' | 'not applicable' | 'FAILED';
  readonly tookMs: number;
  /** The failure, or the error message with which the server refused to run. */
  readonly text: string;
};

export async function runDamage(
  options: { readonly seed: number; readonly count: number },
  onTrial: (trial: Trial) => void,
): Promise<void> {
  const random = new Random(options.seed);
  const chosen = choose(mutations, options.count, random);
  const cluster = await HostedCluster.start();
  try {
    const run = new DamageRun(cluster, random);
    await run.fill();
    for (const mutation of chosen) {
      const startedAt = performance.now();
      const trial = await run.try(mutation).catch((error: Error) => ({
        outcome: 'FAILED' as const,
        text: error.stack ?? error.message,
      }));
      onTrial({ what: mutation.what, tookMs: performance.now() - startedAt, ...trial });
      if (trial.outcome === 'FAILED') await run.mend();
    }
    for (const trial of await run.tryBackups(options.count / mutations.length)) onTrial(trial);
  } catch (error) {
    const told = ids.map(id => cluster.logOf(id).slice(-3000)).join('\n');
    throw new Error(`${(error as Error).stack}\n${told}`);
  } finally {
    await cluster.stop();
  }
}

/** Samples `count` mutations uniformly, preserving their order. */
function choose(all: readonly Mutation[], count: number, random: Random): Mutation[] {
  const drawn = all.map(mutation => ({ mutation, lot: random.next() }));
  const limit = drawn.map(({ lot }) => lot).sort((a, b) => a - b)[Math.max(0, count - 1)] ?? 1;
  return drawn.filter(({ lot }) => lot <= limit).map(({ mutation }) => mutation);
}

type Outcome = Pick<Trial, 'outcome' | 'text'>;

class DamageRun {
  readonly #cluster: HostedCluster;
  readonly #random: Random;
  readonly #acknowledged: Acknowledged;
  /** Copies of the victim's data directory, newest first. */
  #copies: string[] = [];
  #copyCount = 0;
  #trialCount = 0;
  #refusalCount = 0;

  constructor(cluster: HostedCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#acknowledged = new Acknowledged(cluster);
  }

  /**
   * Writes enough data for several files of each kind, and saves directory copies from two boots.
   */
  async fill(): Promise<void> {
    await this.#isGreen();
    for (let boot = 0; boot < olderMax; boot += 1) {
      for (let batch = 0; batch < 15; batch += 1) await this.#acknowledged.write(20);
      await this.#restartVictim();
    }
    for (let batch = 0; batch < 10; batch += 1) await this.#acknowledged.write(20);
  }

  async try(mutation: Mutation): Promise<Outcome> {
    this.#trialCount += 1;
    while (this.#copies.length < olderMax) await this.#restartVictim();
    const isKilled = this.#random.chance(0.5);
    await this.#stopVictim(isKilled);
    const [, ...older] = this.#copies;
    const scene: Scene = {
      victim: this.#cluster.directoryOf(victim),
      other: this.#cluster.directoryOf(other),
      older,
      random: this.#random,
    };
    const damage = mutation.apply(scene);
    await this.#acknowledged.write(3);
    const toldBefore = this.#cluster.logOf(victim).length;
    const sentence = await this.#cluster.startServer(victim);
    const told = (): string => this.#cluster.logOf(victim).slice(toldBefore);
    if (sentence !== undefined) return this.#judgeRefusal(mutation, sentence);
    const fatal = await this.#watchHealing();
    if (fatal !== undefined) return this.#judgeRefusal(mutation, fatal);
    if (damage === undefined) return { outcome: 'not applicable', text: '' };
    if (mutation.expected === 'refuses')
      throw new Error(`the server should have refused to run; its log:\n${told()}`);
    if (this.#trialCount % leadEvery === 0) await this.#letVictimLead();
    const isTold = told().includes(damage.file) || /entries \d+ to \d+ are missing/.test(told());
    // After a crash the newest file may end anywhere, so only the peers can detect a truncation.
    if (damage.isTold && !isTold && !isKilled)
      throw new Error(`the server did not report the corruption of ${damage.file}:\n${told()}`);
    return { outcome: 'healed', text: '' };
  }

  /** Replaces the victim after a failed trial, so that the failure does not affect the next one. */
  async mend(): Promise<void> {
    await this.#cluster.stopServer(victim);
    await this.#replace();
  }

  async #restartVictim(): Promise<void> {
    await this.#stopVictim(false);
    await this.#cluster.startServer(victim);
    await this.#isGreen();
  }

  async #stopVictim(isKilled: boolean): Promise<void> {
    if (isKilled) await this.#cluster.crashServer(victim);
    else await this.#cluster.stopServer(victim);
    this.#copyCount += 1;
    const copy = join(this.#cluster.folder, 'copies', String(this.#copyCount));
    cpSync(this.#cluster.directoryOf(victim), copy, { recursive: true });
    this.#copies.unshift(copy);
    for (const old of this.#copies.splice(olderMax + 1)) rmSync(old, { recursive: true });
  }

  /**
   * Waits for the victim to recover and checks that no read returns wrong data meanwhile. Returns
   * the fatal error message if the server stops instead.
   */
  async #watchHealing(): Promise<string | undefined> {
    const look = async (): Promise<{ fatal: string | undefined } | undefined> => {
      const fatal = this.#cluster.fatalOf(victim);
      if (fatal !== undefined) return { fatal };
      await this.#acknowledged.isReadAt();
      const isHealed = await this.#acknowledged.isReadAt(victim);
      return isHealed && (await this.#health()).health === 'GREEN' ? { fatal } : undefined;
    };
    const { fatal } = await until('the server to recover', look, healMs).catch(async error => {
      const told = this.#cluster.logOf(victim).slice(-3000);
      if (error instanceof WrongAnswer) throw error;
      const { problem } = this.#acknowledged;
      throw new Error(`${error.message}; ${problem}; ${(await this.#health()).reason}\n${told}`);
    });
    if (fatal !== undefined) return fatal;
    await this.#acknowledged.write(2);
    for (const id of ids) await until(id, () => this.#acknowledged.isReadAt(id), healMs);
    return undefined;
  }

  async #judgeRefusal({ expected }: Mutation, sentence: string): Promise<Outcome> {
    await this.#cluster.stopServer(victim);
    if (expected === 'heals')
      throw new Error(`the server should have repaired itself, but refused to run: ${sentence}`);
    const isClear = !sentence.includes('\n') && /put|replace|choose|replaced/.test(sentence);
    if (!isClear) throw new Error(`the error message does not say what to do: ${sentence}`);
    await until('the other servers to serve reads', () => this.#acknowledged.isReadAt(), healMs);
    this.#refusalCount += 1;
    if (this.#refusalCount % replaceEvery === 0) await this.#replace();
    else await this.#putBack();
    return { outcome: 'refused', text: sentence };
  }

  /** Follows the first remedy in the error message: restore the directory as it was. */
  async #putBack(): Promise<void> {
    const directory = this.#cluster.directoryOf(victim);
    rmSync(directory, { recursive: true, force: true });
    cpSync(this.#copies[0] ?? '', directory, { recursive: true });
    const sentence = await this.#cluster.startServer(victim);
    if (sentence !== undefined)
      throw new Error(`the server refused to start with its restored directory: ${sentence}`);
    const fatal = await this.#watchHealing();
    if (fatal !== undefined)
      throw new Error(`the server stopped after its directory was restored: ${fatal}`);
  }

  /** Follows the second remedy in the error message: an empty directory and `member replace`. */
  async #replace(): Promise<void> {
    rmSync(this.#cluster.directoryOf(victim), { recursive: true, force: true });
    this.#copies = [];
    await this.#cluster.startServer(victim);
    await until('the replacement to be accepted', async () => {
      const path = `/v1/members/${victim}/replace`;
      const { status } = await this.#cluster.send('POST', path, {});
      return status < 300;
    });
    const fatal = await this.#watchHealing();
    if (fatal !== undefined) throw new Error(`the server stopped after being replaced: ${fatal}`);
  }

  /** Makes the victim the leader, so that linearizable reads come from its repaired files. */
  async #letVictimLead(): Promise<void> {
    await until('the victim to become leader', async () => {
      const { leader } = await this.#health();
      if (leader === victim) return true;
      await this.#cluster.send('POST', '/v1/leader/transfer', { to: victim });
      return false;
    });
    await until(
      'all acknowledged writes to be readable',
      () => this.#acknowledged.isReadAt(),
      healMs,
    );
  }

  async #health(): Promise<{ health: string; reason: string; leader: string | null }> {
    return JSON.parse((await this.#cluster.send('GET', '/v1/cluster')).text);
  }

  async #isGreen(): Promise<void> {
    await until('GREEN health', async () => (await this.#health()).health === 'GREEN');
  }

  /**
   * Corrupts a backup in a random `fraction` of the known ways, and checks that restore rejects it.
   */
  async tryBackups(fraction: number): Promise<Trial[]> {
    const { folder, configurationPath: config } = this.#cluster;
    const path = join(folder, 'a.backup');
    await backup(path, { config });
    const content = readFileSync(path);
    const trials: Trial[] = [];
    for (const { how, broken } of damagesOf(basename(path), content, this.#random)) {
      if (!this.#random.chance(fraction)) continue;
      writeFileSync(path, broken);
      const dataDir = join(folder, 'restored');
      const startedAt = performance.now();
      const sentence = await restoreBackup(path, { config, dataDir }).then(
        () => 'the corrupt backup was restored',
        (error: Error) => (error instanceof StartupError ? undefined : error.stack),
      );
      rmSync(dataDir, { recursive: true, force: true });
      const outcome = sentence === undefined ? 'refused' : 'FAILED';
      const tookMs = performance.now() - startedAt;
      trials.push({ what: `the backup ${how}`, outcome, tookMs, text: sentence ?? '' });
    }
    return trials;
  }
}
