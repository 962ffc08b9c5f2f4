import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue as BullQueue, setDefaultBackendFactory } from 'bullmq';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { createClient } from '../../../src/sdk/client/create-client.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { createAdminClient, run } from './support.ts';

/** The module that the servers must load with `--machine`. `root` is their installation. */
export const createMachineModule = (root: string): string => `
import { defineMachine } from '${root}/dist/src/sdk/machine.js';
export default defineMachine({
  name: 'counter', version: 1, initial: { count: 0 },
  commands: { add: (state, amount) => (state.count += amount) },
  queries: { read: state => state.count },
});`;

/** The `workloads` section that the servers need. */
export const workloads = { agentPort: 7052, allow: { commands: ['node', 'sleep'] } };

const hourMs = 3_600_000;

/** Data of every kind in a secured cluster. `directory` has its CA and admin token. */
export class EveryKind {
  readonly #directory: string;
  readonly #url: string;
  readonly #client: ReturnType<typeof createAdminClient>;
  readonly #access: { ca: string; token: string };
  #firstEntry = 0;
  #lease = '';
  #order = '';
  #chargeCount = 0;

  constructor(directory: string, url: string) {
    const read = (file: string): string => readFileSync(join(directory, file), 'utf8');
    this.#directory = directory;
    this.#url = url;
    this.#client = createAdminClient(directory);
    this.#access = { ca: read('tls/ca.pem'), token: read('admin.token').trim() };
  }

  /** The options with which the CLI reaches the gateway as the admin. */
  get flags(): string[] {
    const [ca, token] = [join(this.#directory, 'tls/ca.pem'), join(this.#directory, 'admin.token')];
    return ['--url', this.#url, '--ca', ca, '--token-file', token];
  }

  cli(...args: readonly string[]): Promise<string> {
    return run(process.execPath, 'dist/main.js', ...args, ...this.flags);
  }

  /** `command` is a program on the servers that keeps running. */
  async write(command: readonly string[]): Promise<void> {
    const entries = [{ hello: 'world' }, { large: 'x'.repeat(3_000_000) }];
    this.#firstEntry = JSON.parse(await this.#send('POST /put_all', entries)).first;
    this.#lease = JSON.parse(await this.#send('POST /v1/leases', { ttlMs: hourMs })).lease;
    await this.#send('PUT /v1/kv/greeting', 'hello');
    await this.#send(`PUT /v1/kv/leased?lease=${this.#lease}`, 1);
    await this.#send('POST /v1/locks/door/acquire', { holder: 'ada', ttl: 3600 });
    await this.#send('PUT /v1/schedules/report', { cron: '0 8 29 2 *', queue: 'mail', payload: 1 });
    await this.#send('POST /v1/auth/users', { name: 'grace' });
    await this.#send('POST /v1/deployments', {
      name: 'shop',
      ServiceType: 'Process',
      services: { web: { command, restart: 'always' } },
    });
    await this.#awaitResponse('GET /v1/machines/counter/queries/read', /"result":0/);
    await this.#send('POST /v1/machines/counter/commands/add', 5);
    await this.#withBullQueue(queue => queue.add('paint', { colour: 'red' }, { jobId: 'car' }));
    await this.#withOrders(async orders => {
      this.#order = (await orders.add('order', {})).id;
      await this.#awaitResponse(`GET /v1/jobs/${this.#order}/steps`, /charged/);
    });
    await this.#awaitResponse('GET /v1/deployments/shop', /"state":"healthy"/);
  }

  /** Runs `restore` and checks the data. No read in between may find an empty cluster. */
  async assertRestoredBy(restore: () => Promise<unknown>): Promise<void> {
    const statuses = new Set<number | undefined>();
    const restoring = restore().then(() =>
      until('a healthy cluster', () => this.#client.isHealthy(this.#url), 90_000),
    );
    while (!(await Promise.race([restoring, sleep(100)]))) {
      const read = this.#client.request(`${this.#url}/v1/kv/greeting`);
      void read.then(
        ({ status }) => statuses.add(status),
        () => undefined,
      );
    }
    assert.ok(!statuses.has(404), 'an empty cluster has served a read');
    for (const [path, pattern] of Object.entries({
      '/v1/kv/greeting': /^"hello"$/,
      [`/v1/entries?from=${this.#firstEntry}&limit=1`]: /"hello":"world"/,
      [`/v1/entries?from=${this.#firstEntry + 1}`]: /"large":"x{3000000}"/,
      [`/v1/leases/${this.#lease}`]: /"leased"/,
      '/v1/locks/door': /"ada"/,
      '/v1/schedules/report': /0 8 29 2/,
      '/v1/auth/users': /"grace"/,
      '/v1/machines/counter/queries/read': /"result":5/,
    }))
      assert.match(await this.#send(`GET ${path}`), pattern);
    await this.#awaitResponse('GET /v1/deployments/shop', /"state":"healthy"/);
    await this.#withBullQueue(async queue =>
      assert.deepEqual((await queue.getJob('car'))?.data, { colour: 'red' }),
    );
    await this.#withOrders(async orders => {
      await orders.send(this.#order, 'approval', 'approved');
      assert.deepEqual((await orders.finished(this.#order)).result, ['charged 1', 'approved']);
    });
  }

  async #withOrders(use: (orders: Queue) => Promise<void>): Promise<void> {
    const client = createClient({ endpoints: [this.#url], ...this.#access });
    const worker = new Worker(client, 'orders', async (_, { step, receive }) => [
      await step('charge', () => `charged ${++this.#chargeCount}`),
      await receive('approval', { timeoutMs: hourMs }),
    ]);
    await use(new Queue(client, 'orders')).finally(() => worker.close().then(() => client.close()));
  }

  async #withBullQueue(use: (queue: BullQueue) => Promise<unknown>): Promise<void> {
    const client = createClient({ endpoints: [this.#url], ...this.#access });
    setDefaultBackendFactory(createBackendFactory(client));
    const queue = new BullQueue('cars');
    await use(queue).finally(() => queue.close().then(() => client.close()));
  }

  async #awaitResponse(request: string, pattern: RegExp): Promise<void> {
    let text = '';
    const matches = async (): Promise<boolean> => {
      text = await this.#send(request).catch(String);
      return pattern.test(text);
    };
    await until(request, matches, 60_000).catch(() => assert.match(text, pattern));
  }

  async #send(request: string, value?: unknown): Promise<string> {
    const [method = '', path] = request.split(' ');
    const headers = {
      authorization: `Bearer ${this.#access.token}`,
      'content-type': 'application/json',
      'x-deadline-ms': '30000',
    };
    const response = await this.#client.request(this.#url + path, {
      method,
      headers,
      ...(value !== undefined && { body: JSON.stringify(value) }),
    });
    const text = await response.text();
    assert.ok(response.ok, `${request}: ${text}`);
    return text;
  }
}
