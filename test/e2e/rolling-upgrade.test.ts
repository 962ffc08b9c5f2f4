import { execFile } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { version } from '../../src/common/platform/package.ts';
import type * as ClientModule from '../../src/sdk/client.ts';
import { buildNextVersion, nextLevel, nextVersion } from '../fixtures/second-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

const run = promisify(execFile);

/* Upgrades the servers one by one to a synthetic next version that has one more operation. */

test.serial(
  'a rolling upgrade under load loses no write, and a new operation is accepted only once every server runs the new version',
  async t => {
    const folder = buildNextVersion('second-build');
    t.teardown(() => rmSync(folder, { recursive: true, force: true }));
    const nextProgram = join(folder, 'dist/src/cli/main.js');
    const client = resolve(folder, 'dist/src/sdk/client.js');
    const { connect } = (await import(pathToFileURL(client).href)) as typeof ClientModule;

    const limits = { snapshotIntervalBytes: 100_000 };
    const cluster = await TestCluster.start(t, { timing: 'fast', limits });
    const caller = connect({ config: join(cluster.folder, 'client.json') });
    t.teardown(async () => caller.close());
    const writers = new Writers(cluster);
    const tryNewOperation = async (): Promise<string> => {
      const transaction = { compare: [], success: [{ op: 'leases.nothing' }], failure: [] };
      try {
        const { result } = await caller.transact(transaction as never, { timeoutMs: 10_000 });
        return result.type;
      } catch (error) {
        return `${(error as { code: string }).code}: ${(error as Error).message}`;
      }
    };
    const waitUntilFollowing = (id: string): Promise<unknown> =>
      until(`${id} follows`, async () => {
        const { leader, members } = await cluster.view();
        return leader === id || members.find(member => member.id === id)?.following === true;
      });
    const restart = async (id: string, program?: string): Promise<void> => {
      cluster.signal(id, 'SIGTERM');
      await cluster.waitForExit(id);
      cluster.startServer(id, [], program);
      await waitUntilFollowing(id);
    };

    /**
     * Waits until the members report these versions, active feature levels and supported levels.
     */
    const waitForLevels = (expected: readonly string[]): Promise<unknown> =>
      until(`/v1/cluster shows ${expected.join(', ')}`, async () => {
        const memberVersions = (await cluster.view()).members.map(
          ({ id, version, command_level: level, knows_command_level: supported }) =>
            `${id} ${version}: ${level} of ${supported}`,
        );
        return memberVersions.join() === expected.join();
      });

    await restart('n0', nextProgram);
    await restart('n1', nextProgram);
    const upgradedStatuses = ['n0', 'n1'].map(
      id => `${id} ${nextVersion}: ${supportedFeatureLevel} of ${nextLevel}`,
    );
    await waitForLevels([
      ...upgradedStatuses,
      `n2 ${version}: ${supportedFeatureLevel} of ${supportedFeatureLevel}`,
    ]);
    // An old leader cannot decode the operation. A new leader names the server that lacks it.
    t.regex(await tryNewOperation(), /n2|cannot be read/);
    // A downgrade is possible until all servers are upgraded, because the new level is not in use.
    await restart('n0');
    await restart('n0', nextProgram);
    await restart('n2', nextProgram);
    await until('the new operation to succeed', async () => (await tryNewOperation()) === 'done');
    await waitForLevels(
      ['n0', 'n1', 'n2'].map(id => `${id} ${nextVersion}: ${nextLevel} of ${nextLevel}`),
    );

    // The old version must now refuse to run, whether it finds the new level in the log or a
    // snapshot.
    const count = writers.ackedCount;
    await until('500 more acknowledged entries', () => writers.ackedCount > count + 500);
    cluster.signal('n0', 'SIGTERM');
    await cluster.waitForExit('n0');
    cluster.startServer('n0');
    t.not(await cluster.waitForExit('n0'), 0);
    t.regex(
      cluster.output('n0'),
      new RegExp(`level ${nextLevel}|up to level ${supportedFeatureLevel}.*start a newer version`),
    );
    cluster.startServer('n0', [], nextProgram);
    await waitUntilFollowing('n0');
    await writers.stop();
    await writers.check(t);

    const config = join(cluster.folder, 'client.json');
    const file = join(cluster.folder, 'newer.backup');
    await run(process.execPath, [nextProgram, 'backup', file, '--config', config]);
    const flags = ['--config', config, '--data-dir', join(cluster.folder, 'restored')];
    const restore = ['dist/main.js', 'restore', file, ...flags];
    const restoreError = await t.throwsAsync(run(process.execPath, restore));
    t.regex(
      String(restoreError?.message),
      new RegExp(
        `written at feature level ${nextLevel}, .* up to level ${supportedFeatureLevel}: use a version`,
      ),
    );
    t.false(existsSync(join(cluster.folder, 'restored')));
  },
);
