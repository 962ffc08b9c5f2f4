import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';
import { take } from '../../sdk/client/streams.ts';

/** One server that has 100 entries when it is saved, and 120 when it is lost. */
class Scene {
  readonly cluster: TestCluster;
  readonly saved: string;
  readonly cli = createCliRunner(() => this.cluster);
  readonly #t: ExecutionContext;

  constructor(t: ExecutionContext, cluster: TestCluster) {
    this.#t = t;
    this.cluster = cluster;
    this.saved = join(cluster.folder, 'saved');
  }

  async run(command: string, ...args: readonly string[]): Promise<string> {
    const { code, text } = await this.cli.run(command, ...args);
    this.#t.is(code, 0, text);
    return text;
  }

  /** Returns the first new number. */
  async append(count: number): Promise<number> {
    const { body } = await this.cluster.put(Array(count).fill({}), {}, '/put_all?stream=s');
    return body['first'] as number;
  }

  async start(): Promise<void> {
    this.cluster.startServer('n0');
    this.cluster.startGateway();
    await this.cluster.leader();
  }

  async lose(): Promise<void> {
    await this.append(20);
    await this.cluster.kill('n0', 'client');
    this.cluster.wipe('n0');
  }

  async restore(...args: readonly string[]): Promise<void> {
    await this.lose();
    await this.run('restore', ...args);
    await this.start();
  }
}

const kinds: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  async 'a restore from a file'(scene) {
    await scene.run('backup', scene.saved);
    await scene.restore(scene.saved);
  },
  async 'a restore to a point of a continuous backup'(scene) {
    const target = `${scene.saved}/`;
    await scene.run('backup', target);
    const at = new Date().toISOString();
    await scene.run('backup', target);
    await scene.append(5);
    await scene.run('backup', target);
    await scene.restore(target, '--at', at);
  },
  async 'a restore from text'(scene) {
    const log = join(scene.cluster.folder, 'data', 'logs_node_0', 'logs.txt');
    await until('the text log', () => /moveConsumer/.test(readFileSync(log, 'utf8')));
    cpSync(log, scene.saved);
    await scene.lose();
    await scene.start();
    await scene.run('restore', '--from-text', scene.saved);
  },
  async 'a recovery'(scene) {
    const { cluster, saved } = scene;
    const directory = cluster.directoryOf('n0');
    await cluster.kill('n0', 'client');
    cpSync(directory, saved, { recursive: true });
    await scene.start();
    await scene.lose();
    cpSync(saved, directory, { recursive: true });
    await scene.run('recover', directory, '--config', join(cluster.folder, 'n0.json'), '--yes');
    await scene.start();
  },
};

async function createScene(t: ExecutionContext): Promise<Scene> {
  const scene = new Scene(t, await TestCluster.start(t, { count: 1, hasTextRecords: true }));
  await scene.append(100);
  const client = openClient(scene.cluster, 'http');
  await client.log.consume('c', () => undefined, { untilCaughtUp: true });
  await client.close();
  return scene;
}

const restored = { code: 'restored' };

for (const [kind, restore] of Object.entries(kinds))
  test.serial(`after ${kind}, only a reader of a lost entry fails, without a history`, async t => {
    const scene = await createScene(t);
    const { cluster } = scene;
    await restore(scene);
    const first = await scene.append(30);
    t.true(first > 1e15 && Number.isSafeInteger(first), `${first}`);
    const newSeqs = Array.from({ length: 30 }, (_, offset) => first + offset);
    for (const transport of transports) {
      const client = openClient(cluster, transport);
      t.teardown(() => client.close());
      const { log } = client;
      for (const read of [
        (after: number) => log.scan({ from: after + 1 }),
        (after: number) => log.scan({ stream: 's', after }),
        (after: number) => log.tail({ from: after + 1 }),
        (after: number) => log.tail({ stream: 's', from: after + 1 }),
      ]) {
        await t.throwsAsync(take(read(120), 1), restored);
        t.deepEqual(
          (await take(read(100), 30)).map(({ seq }) => seq),
          newSeqs,
        );
      }
      t.like(await t.throwsAsync(log.read({ from: 121 })), { ...restored, lastShared: 100 });
      const loadPosition = () => ({ next: 121, history: null });
      await t.throwsAsync(
        log.consume(transport, () => t.fail(), { loadPosition }),
        restored,
      );
      await client.close();
    }
    const headers = { 'last-event-id': '120' };
    t.is((await cluster.fetch('/v1/entries/tail', { headers })).status, 410);
    t.regex((await scene.cli.run('log', '--from', '121')).text, /after 100 were taken back/);
  });

test.serial('skipped numbers count nowhere, and survive files, backups and trims', async t => {
  const scene = await createScene(t);
  const { cluster, saved } = scene;
  await scene.run('backup', saved);
  await scene.restore(saved);
  const target = `${saved}-target/`;
  await scene.run('backup', target);
  const first = await scene.append(30);
  const entries = await cluster.entries();
  t.is(entries.length, 130);
  t.regex(await scene.run('log', '--tail', '31'), new RegExp(`^100\\t.*\\n${first}\\t`));
  t.regex(await scene.run('consumer', 'list'), /^c .* 101 +30 /m);
  t.regex(await scene.run('trim', '--before', `${first + 5}`, '--dry-run'), /\b105 entries/);
  await scene.run('backup', target);
  await scene.run('snapshot', '--erase');
  await cluster.kill('n0', 'client');
  await scene.start();
  t.deepEqual(await cluster.entries(), entries);
  await scene.run('backup', `${saved}2`);
  await scene.run('restore', target, '--dry-run');

  let highest = first;
  for (const source of [`${saved}2`, target]) {
    await scene.restore(source);
    t.deepEqual(await cluster.entries(), entries);
    t.is((await cluster.get(`/v1/entries?from=${highest + 41}`)).status, 410);
    const next = await scene.append(30);
    t.true(next > highest + 50);
    highest = next;
  }

  await cluster.resize(['n0', 'n1']);
  cluster.writeConfigFiles('client');
  const [own, downloaded] = await cluster.entriesPerServer();
  t.deepEqual(downloaded, own);
  await scene.run('consumer', 'remove', 'c');
  await scene.run('trim', '--before', '110', '--yes');
  await scene.run('snapshot');
  t.deepEqual(await cluster.entries(undefined, 101), own?.slice(100));
  t.regex(await scene.run('log', '--from', '101', '--limit', '1'), new RegExp(`^${first}\\t`));
});
