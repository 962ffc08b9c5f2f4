import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { findFilesWith } from '../../fixtures/find-text.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient } from '../../sdk/client/conformance.ts';

const dayMs = 86_400_000;
const [ordersPerPeriod, logsPerOrder, logBytes] = [30, 100, 300];
/** The archive's size for the logs of one period, with their framing and all orders. */
const periodBytes = 1.3 * ordersPerPeriod * logsPerOrder * logBytes;
const customer = 'customers/erased-customer';

/** A cluster with movable clocks, permanent orders, and logs that are kept for a week. */
class Shop {
  readonly #t: ExecutionContext;
  readonly cluster: TestCluster;
  readonly log;
  readonly #balances = [0, 0, 0];
  day = 0;

  constructor(t: ExecutionContext, cluster: TestCluster) {
    [this.#t, this.cluster] = [t, cluster];
    const client = openClient(cluster, 'http');
    t.teardown(() => client.close());
    this.log = client.log;
  }

  setClock(id: string, day = this.day) {
    writeFileSync(join(this.cluster.folder, `${id}.clock`), `${day * dayMs}`);
  }

  start(id: string) {
    const path = join(this.cluster.folder, `${id}.clock`);
    this.setClock(id);
    writeFileSync(
      `${path}.mjs`,
      `import { readFileSync } from 'node:fs';
      let offsetMs;
      const read = () => (offsetMs = Number(readFileSync(${JSON.stringify(path)}, 'utf8') || offsetMs));
      read();
      setInterval(read, 50).unref();
      const { now } = Date;
      Date.now = () => now() + offsetMs;`,
    );
    this.cluster.startServer(id, [`--import=${pathToFileURL(`${path}.mjs`)}`]);
  }

  async run(...args: [string, ...string[]]) {
    const { code, text } = await createCliRunner(() => this.cluster).run(...args);
    this.#t.is(code, 0, text);
  }

  async advance() {
    this.day += 8;
    for (const id of this.cluster.ids) this.setClock(id);
    await until(
      'the logs to expire',
      async () => (await this.log.streams({ prefix: 'logs/' })).streams.length === 0,
    );
  }

  async write() {
    const logs = Array(logsPerOrder).fill({ text: `log of day ${this.day}.`.padEnd(logBytes) });
    for (let amount = 0; amount < ordersPerPeriod; amount += 1) {
      const account = amount % 3;
      await this.log.append([{ amount }], { stream: `orders/${account}` });
      this.#balances[account] = (this.#balances[account] ?? 0) + amount;
      await this.log.append(logs, { stream: `logs/${this.day}/${account}` });
    }
  }

  /** Every server must have all orders, and the logs of exactly this period. */
  async check() {
    for (const server of this.cluster.ids) {
      const entries = await until(`the logs of one period on ${server}`, async () => {
        const { body } = await this.cluster.get<{
          entries?: { stream: string; data: { amount: number } }[];
        }>(`/v1/entries?limit=10000&server=${server}`);
        const logs = body.entries?.filter(({ stream }) => stream.startsWith('logs/')) ?? [];
        const isCurrent = logs.every(({ stream }) => stream.startsWith(`logs/${this.day}/`));
        return isCurrent && logs.length === ordersPerPeriod * logsPerOrder && body.entries;
      });
      const sum = (account: number) =>
        entries
          .filter(({ stream }) => stream === `orders/${account}`)
          .reduce((total, { data }) => total + data.amount, 0);
      this.#t.deepEqual([0, 1, 2].map(sum), this.#balances);
    }
  }

  find(text: string) {
    return findFilesWith(join(this.cluster.folder, 'data'), text);
  }

  /** Waits until no server's archive is larger than the logs of this many periods. */
  async checkArchives(periods: number) {
    for (const id of this.cluster.ids) {
      const folder = this.cluster.directoryOf(id);
      const measure = () =>
        readdirSync(folder)
          .filter(name => name.startsWith('entries-'))
          .map(name => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0)
          .reduce((a, b) => a + b, 0);
      await until(`the archive of ${id} to shrink`, () => measure() < periods * periodBytes);
    }
  }

  /** The daily purge also runs after a start, and only it must take old logs out of the Raft log. */
  async checkPurge() {
    for (const id of this.cluster.ids) {
      await this.cluster.kill(id);
      this.start(id);
      await this.cluster.waitForHealth('GREEN');
    }
    const findOldLogs = () => this.find(`log of day ${this.day - 8}.`);
    await until('the purge', () => findOldLogs().length === 0, 120_000).catch(this.#t.log);
    this.#t.deepEqual(findOldLogs(), []);
    await this.checkArchives(1);
  }

  async killLeader() {
    const leader = await this.cluster.leader();
    await this.cluster.kill(leader);
    await this.cluster.leader();
    this.start(leader);
  }

  async skewLeader(days: number) {
    this.setClock(await this.cluster.leader(), this.day + days);
    await until('the skew', async () =>
      (await this.cluster.view()).conditions.some(({ code }) => code === 'clockSkew'),
    );
  }

  async join() {
    await this.cluster.planMembers(['n0', 'n1', 'n2', 'n3']);
    this.cluster.writeConfigFiles(...this.cluster.ids, 'client');
    this.start('n3');
    await this.cluster.waitForMembership();
  }

  async restore(target: string) {
    await this.run('backup', target);
    await this.cluster.kill(...this.cluster.ids);
    for (const id of this.cluster.ids) this.cluster.wipe(id);
    await this.run('restore', target);
    this.#t.deepEqual([...this.find('erased-text'), ...this.find('log of day 8.')], []);
    for (const id of this.cluster.ids) this.start(id);
    await this.cluster.leader();
  }
}

test('orders outlive ten periods of logs, with kills, wrong clocks, a join and a restore', async t => {
  t.timeout(480_000);
  const cluster = await TestCluster.create(t, { limits: { snapshotIntervalBytes: 2 ** 19 } });
  const shop = new Shop(t, cluster);
  for (const id of cluster.ids) shop.start(id);
  cluster.startGateway();
  await cluster.leader();
  await shop.run('retention', 'set', 'logs/', '7d');
  await shop.log.append([{ address: 'erased-text' }], { stream: customer });
  const [target, file] = [join(cluster.folder, 'backups/'), join(cluster.folder, 'one.backup')];
  const events = [
    () => shop.killLeader(),
    // The target keeps the customer, whom the restore must not bring back.
    () => shop.run('backup', target),
    () => shop.skewLeader(365),
    () => shop.log.trim({ stream: customer }).then(() => shop.run('backup', file)),
    () => shop.skewLeader(-365),
    () => shop.join(),
    () => shop.killLeader(),
    () => shop.restore(target),
    () => shop.killLeader(),
    () => undefined,
  ];
  for (const event of events) {
    await shop.advance();
    await event();
    await shop.write();
    await shop.check();
    // Between purges, a file is rewritten once it holds more expired logs than current ones.
    await shop.checkArchives(2);
  }
  t.deepEqual(shop.find('erased-text'), []);
  await shop.checkPurge();
  t.false(readFileSync(file).includes('erased-text'));
  await shop.run('snapshot', '--erase');
  t.deepEqual(shop.find(customer), []);
});
