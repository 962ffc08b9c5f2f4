import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { checkIsolation, isIsolated, testIsolated } from '../fixtures/namespaces.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const filters = { 'no packets': '', 'no large packets': 'meta length > 1400' };

if (isIsolated) {
  for (const [name, filter] of Object.entries(filters)) {
    test.serial(`an idle leader whose port receives ${name} is replaced`, async t => {
      const cluster = await TestCluster.start(t, { timing: 'default' });
      const { leader, term } = await cluster.waitForHealth('GREEN');
      let lastIndex = -1;
      await until('the cluster to be idle', async () => {
        const previousIndex = lastIndex;
        await sleep(1500);
        lastIndex = (await cluster.view()).commit_index;
        return lastIndex === previousIndex;
      });
      const rule = `tcp dport ${cluster.addressOf(leader ?? '').port} ${filter} drop`;
      const chain = `chain input { type filter hook input priority 0; ${rule}; }`;
      execFileSync('nft', [`table ip paths { ${chain}; }`]);
      t.teardown(() => void execFileSync('nft', ['delete table ip paths']));
      await until('a large write', async () => {
        const body = JSON.stringify([{ text: 'x'.repeat(4000) }]);
        const signal = AbortSignal.timeout(2000);
        const request = cluster.fetch('/put_all', { method: 'POST', body, signal });
        return (await request.catch(() => undefined))?.status === 200;
      });
      const view = await cluster.view();
      t.not(view.leader, leader);
      t.true(view.term > term);
    });
  }
} else {
  testUnless(await checkIsolation(['nft']))('packet filters, in private namespaces', async t => {
    t.regex(await testIsolated('test/e2e/leader-paths.test.ts'), /2 tests passed/);
  });
}
