import { join } from 'node:path';
import { runCli } from '../../fixtures/cli-runner.ts';
import { call, restoreInto } from '../../fixtures/cluster-operations.ts';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { ConsoleTab, launchChromium } from './console-tab.ts';

testUnless(missingProgram('chromium'))(
  'open feeds drop what a restore has taken back, and continue',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const browser = await launchChromium();
    t.teardown(() => browser.close());
    const write = async (word: string): Promise<void> => {
      await call(cluster, 'POST', '/put_all', [{ word }]);
      await call(cluster, 'PUT', `/v1/kv/${word}`, {});
    };
    const openFeed = async (address: string, title: string) => {
      const tab = await ConsoleTab.open(browser, `${cluster.url}/ui#${address}`);
      await tab.see(/^live$/, tab.panel(title));
      return tab.panel(title);
    };
    await write('saved');
    const backup = join(cluster.folder, 'saved.backup');
    t.like(await runCli(['backup', backup, '--config', 'n0.json'], { cwd: cluster.folder }), {
      code: 0,
    });
    const early = await openFeed('/journal', 'Latest entries');
    // The second feed of the journal starts at an entry that will be taken back.
    await call(cluster, 'POST', '/put_all', Array(60).fill({ word: 'lost' }));
    const late = await openFeed('/journal', 'Latest entries');
    const feeds = [early, late, await openFeed('/data', 'Changes')];
    await write('lost-last');
    for (const feed of feeds) await feed.getByText(/lost-last/).waitFor();

    await cluster.kill('n0', 'client');
    cluster.wipe('n0');
    await restoreInto(cluster, backup);
    for (const feed of feeds) {
      await feed.getByText(/lost/).first().waitFor({ state: 'detached' });
      await feed.getByText(/^live$/).waitFor();
    }
    await write('afterwards');
    for (const feed of feeds) await feed.getByText(/afterwards/).waitFor();
    t.is(await early.getByText(/saved/).count(), 1);
  },
);
