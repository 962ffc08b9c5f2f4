import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { startBackup } from '../../fixtures/backup-process.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { buildRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { toExtensionFlags } from '../extension-scenario.ts';
import type { Release } from '../release-table.ts';
import { RecordingClient } from '../scenario.ts';
import { runCommand } from '../stored-data.ts';
import { checkStoredKeys } from './stored-keys.ts';

const baseMaxMs = 600_000;

/** A continuous backup that a release begins, and that the current build continues and restores. */
export class FollowingBackup {
  readonly #t: ExecutionContext;
  readonly #cluster: TestCluster;
  readonly #target: string;
  #process: ReturnType<typeof startBackup> | undefined;

  constructor(t: ExecutionContext, cluster: TestCluster) {
    this.#t = t;
    this.#cluster = cluster;
    this.#target = join(cluster.folder, 'backups/');
    t.teardown(() => void this.#process?.stop('SIGKILL'));
  }

  /** Replaces the command with that of a release, by default with the current build's. */
  async restart(release?: Release): Promise<void> {
    await this.#stop();
    const args = [this.#target, '--follow', '--url', this.#cluster.url];
    const backup = startBackup(args, {}, release && buildRelease(release).main);
    this.#process = backup;
    const hasStarted = () =>
      backup.output().includes('following') || backup.child.exitCode !== null;
    await until('the backup to follow', hasStarted, baseMaxMs);
    this.#t.is(backup.child.exitCode, null, backup.output());
  }

  /** Checks that the newest point has the cluster's whole journal. The clients must have stopped. */
  async checkRestore(): Promise<void> {
    await this.#stop();
    const restored = await TestCluster.create(this.#t, { count: 1, timing: 'default' });
    await runCommand(restored, 'restore', this.#target);
    const [etcdPort = 0] = await freePorts(1);
    restored.extraFlags.set('n0', toExtensionFlags(etcdPort));
    restored.startServer('n0');
    restored.startGateway();
    await restored.leader();
    const expected = await summarizeJournal(this.#cluster);
    this.#t.log(`entries in the backup: ${expected.count}`);
    this.#t.deepEqual(await summarizeJournal(restored), expected);
    await checkStoredKeys(new RecordingClient(restored), 'consistency=quorum');
  }

  async #stop(): Promise<void> {
    if (this.#process !== undefined)
      this.#t.is(await this.#process.stop(), 0, this.#process.output());
  }
}

async function summarizeJournal(cluster: TestCluster): Promise<{ count: number; digest: string }> {
  type Page = { entries: object[]; next: number | null };
  const hash = createHash('sha256');
  let count = 0;
  for (let from: number | null = 1; from !== null;) {
    const request = `GET /v1/entries?from=${from}&limit=5000&allowTruncated=true`;
    const page: Page = await new RecordingClient(cluster).send(request);
    for (const entry of page.entries) hash.update(JSON.stringify(entry));
    count += page.entries.length;
    from = page.next;
  }
  return { count, digest: hash.digest('hex') };
}
