import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { missingNamespaces, testUnless } from '../../fixtures/prerequisites.ts';
import { fillDisk, mountSmallDisk } from '../../fixtures/small-disk.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient } from '../../sdk/client/conformance.ts';

const lines = (kibibytes: number) => Array(kibibytes).fill({ text: 'x'.repeat(1012) });

function connect(t: ExecutionContext, cluster: TestCluster) {
  const client = openClient(cluster, 'http');
  t.teardown(() => client.close());
  const { run } = createCliRunner(() => cluster);
  const print = async (command: string): Promise<string> =>
    (await run(...(command.split(' ') as [string]))).text;
  return { cluster, log: client.log, print };
}

const start = async (t: ExecutionContext, options = {}) =>
  connect(t, await TestCluster.start(t, { count: 1, ...options }));

test.serial('each command says which rule will delete what', async t => {
  const { cluster, log, print } = await start(t, { retention: { entriesMaxHours: 168 } });
  for (const stream of ['log/web', 'logistics/7', 'mail/legal/3'])
    await log.append(lines(1500), { stream });
  t.regex(await print('retention set log 7d'), /such as "logistics\/7".*write "log\/".*--yes/);
  t.regex(await print('retention set mail/ 9d --max-size 1M'), /up to 47\d.* KiB .*pass --yes/);
  t.notRegex(await print('retention set mail/ 9d --max-size 2M'), /warning|--yes/);
  t.regex(await print('retention set mail/legal/ 9d'), /do not count toward .* "mail\/"/);
  t.regex(await print('retention remove mail/legal/'), /"mail\/" will keep .* 9 days, .* 2 MiB/);
  const [file, folder] = ['b.backup', 'restored'].map(name => join(cluster.folder, name));
  await print(`backup ${file}`);
  t.regex(
    await print(`restore ${file} --data-dir ${folder}`),
    /within seconds.*"mail\/" keeps its entries for 9 days/s,
  );
  t.regex(await print('retention remove mail/'), /whole journal will keep .* only for 7 days/);
});

test.serial('the preview of a size does not count the entries of other prefixes', async t => {
  const { log, print } = await start(t);
  await log.append(lines(3000), { stream: 'logs/web/1' });
  await log.append(lines(2), { stream: 'logs/db/1' });
  const setSize = (prefix: string) => print(`retention set ${prefix} 7d --max-size 1M`);
  for (const prefix of ['log/', 'logs/mail/'])
    t.regex(
      await setSize(prefix),
      /^(?!.*trim)(?=.*no stream that starts with).*now keep/s,
      prefix,
    );
  t.regex(await setSize('logs/*'), /^(?!.*now keep).*not a wildcard/s);
  t.regex(await setSize('logs/db/'), /"logs\/db\/" \(2 entries\) is not measured.*pass --yes/);
  t.regex(await setSize('logs/web/'), /\(3000 entries\) is not measured.*pass --yes/);
  await until('the size', async () => /up to 1.9\d* MiB .*pass --yes/.test(await setSize('logs/')));
});

test.serial(
  'the list and the metrics show the groups, and a running consumer stops at its loss',
  async t => {
    const { cluster, log, print } = await start(t);
    await log.append([{}], { stream: 'orders/1' });
    await print('retention set logs/ 7d --max-size 1M');
    await log.append([{}], { stream: 'logs/a' });
    const held: (() => void)[] = [];
    let count = 0;
    const handler = async (entries: readonly unknown[]) => {
      count += entries.length;
      if (held.length === 0) await new Promise<void>(resolve => held.push(resolve));
    };
    const options = { prefix: 'logs/', limit: 1000 };
    const stopping = t.throwsAsync(log.consume('index', handler, options), { code: 'forgotten' });
    await until('the first batch', () => held.length > 0);
    for (let batch = 0; batch < 3; batch += 1) await log.append(lines(600), { stream: 'logs/a' });
    await until(
      'the trim',
      async () => (await log.read({ prefix: 'logs/', limit: 1 })).entries[0]?.seq === 1203,
    );
    held[0]?.();
    await stopping;
    t.is(count, 1);

    t.regex(
      await print('trim --before 1803 --dry-run'),
      /trim 601 entries.*rule for "logs\/" keeps/s,
    );
    t.regex(await print('consumer list'), /index +logs\/ \(prefix\) .* overtaken/);
    await until('doctor', async () => /had processed them: index/.test(await print('doctor')));
    t.regex(
      await print('retention list'),
      /^logs\/\t7 days\tat most 1 MiB\t600.* KiB since entry 1203 of 2/,
    );
    const { body } = await cluster.send('GET', '/metrics');
    t.regex(body, /journal_group_bytes{rule="logs\/"} 61\d{4}\n/);
    t.regex(body, /journal_group_oldest_timestamp_seconds{rule=""} 1\d{9}/);
    await log.consume('index', handler, { ...options, allowTruncated: true, untilCaughtUp: true });
    t.is(count, 601);
    t.like(await log.consumers(), [{ overtaken: false, lag: 0 }]);
  },
);

testUnless(missingNamespaces())(
  'the remedy for a full disk names the largest prefix and its trim',
  async t => {
    const disk = mountSmallDisk(t);
    const cluster = await TestCluster.create(t, { count: 1 });
    mkdirSync(join(cluster.folder, 'data'));
    symlinkSync(disk, join(cluster.folder, 'data', 'n0'));
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.leader();
    const { log, print } = connect(t, cluster);
    await log.append(lines(100), { stream: 'orders/1' });
    await log.append(lines(2048), { stream: "bob's logs/web" });
    fillDisk(disk, 'filler');
    t.regex(
      await print('doctor'),
      /"bob's logs\/" \(2 MiB\), "orders\/".*trim --prefix 'bob'\\''s logs\/' /,
    );
  },
);
