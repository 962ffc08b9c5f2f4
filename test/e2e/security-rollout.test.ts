import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { loadConfiguration } from '../../src/config/load-configuration.ts';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { type EntryBody, TestCluster } from '../fixtures/test-cluster.ts';
import { type FetchOptions, fetchWithCa } from '../fixtures/test-security.ts';
import { until } from '../fixtures/until.ts';

/** Follows docs/operations/certificates.md. Each process has its own copy of the files. */
class Operator {
  readonly config: string;
  readonly #cluster: TestCluster;
  readonly #cli = createCliRunner(() => this.#cluster);
  #access: { readonly ca: string; readonly token: string } | undefined;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.config = this.#path('operator.json');
    copyFileSync(this.#path('client.json'), this.config);
  }

  async run(command: string): Promise<void> {
    const [group = '', ...args] = command.split(' ');
    const { code, text } = await this.#cli.run(group, ...args, '-c', this.config);
    if (code !== 0) throw new Error(`${command}: ${text}`);
  }

  status() {
    const token = this.#path('admin.token');
    const flags = existsSync(token) ? ['--token-file', token] : [];
    return this.#cli.run('security', 'status', '-c', this.config, ...flags);
  }

  async waitUntilReady(): Promise<string> {
    let last = '';
    const poll = async () => {
      const { code, text } = await this.status();
      last = text;
      return code === 0 && text;
    };
    return await until('the next step is safe', poll).catch(cause => {
      throw new Error(last, { cause });
    });
  }

  /** Updates one process at a time, and waits for each server to load the files. */
  async distribute(ids = [...this.#cluster.ids, 'client']): Promise<void> {
    const document = JSON.parse(readFileSync(this.config, 'utf8'));
    for (const id of ids) {
      const offset = this.#cluster.output(id).length;
      const identityPath = id === 'client' ? 'gateway' : `servers/${id}`;
      mkdirSync(this.#path(`${id}-tls/servers`), { recursive: true });
      for (const file of ['ca.pem', `${identityPath}.pem`, `${identityPath}.key`]) {
        copyFileSync(this.#path(`tls/${file}`), this.#path(`${id}-tls/${file}`));
      }
      document.security.tls = `${id}-tls`;
      writeFileSync(this.#path(`${id}.json`), JSON.stringify(document));
      if (id === 'client') continue;
      await until(`${id} reloads`, () =>
        /security mode is|loaded the certificate/.test(this.#cluster.output(id).slice(offset)),
      );
    }
  }

  /** Gives the HTTP client the token and the current ca.pem, once the gateway works with them. */
  async updateClient(): Promise<void> {
    const read = (file: string): string => readFileSync(this.#path(file), 'utf8');
    const access = { ca: read('tls/ca.pem'), token: read('admin.token').trim() };
    await until('the gateway accepts the token', () =>
      this.fetch('/v1/entries?limit=1', {}, access).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    this.#access = access;
  }

  fetch(path: string, options: FetchOptions = {}, access = this.#access): Promise<Response> {
    const target = `127.0.0.1:${this.#cluster.gatewayPort}${path}`;
    if (access === undefined) return fetch(`http://${target}`, options);
    const headers = { ...options.headers, authorization: `Bearer ${access.token}` };
    return fetchWithCa(`https://${target}`, access.ca, { ...options, headers });
  }

  #path(name: string): string {
    return join(this.#cluster.folder, name);
  }
}

/** Appends numbers without retrying. Each request must finish within the time of a leader change. */
function startWriter(operator: Operator) {
  const { electionMs, leaseMs } = loadConfiguration(operator.config).timing;
  const result = { acknowledged: [] as unknown[], failures: [] as string[] };
  let isStopped = false;
  const write = async (data: object): Promise<void> => {
    const response = await operator.fetch('/put_all', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify([data]),
      signal: AbortSignal.timeout(2 * electionMs + leaseMs),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    result.acknowledged.push(data);
  };
  const running = (async () => {
    for (let number = 0; !isStopped; number += 1) {
      await write({ number }).catch(error =>
        result.failures.push(`${new Date().toISOString()} ${error}`),
      );
      await wait(25);
    }
    return result;
  })();
  return () => {
    isStopped = true;
    return running;
  };
}

test('no write fails while a running plaintext cluster enables TLS and authentication and then rotates its CA', async t => {
  const cluster = await TestCluster.start(t, { timing: 'default' });
  const operator = new Operator(cluster);
  t.regex(await operator.waitUntilReady(), /Ready for "gossip-raft security init"/);
  const stopWriter = startWriter(operator);
  t.teardown(async () => {
    await stopWriter();
  });

  await operator.run('security init');
  await operator.distribute();
  t.regex(await operator.waitUntilReady(), /no token: 127.*security mode connect/s);
  await operator.updateClient();
  await operator.run('security mode connect');
  await operator.distribute();
  t.regex(await operator.waitUntilReady(), /security mode require/);
  await operator.run('security mode require');
  await operator.distribute();
  t.regex(await operator.waitUntilReady(), /The cluster is secured/);

  const oldCa = join(cluster.folder, 'old-ca.pem');
  copyFileSync(join(cluster.folder, 'tls/ca.pem'), oldCa);
  await operator.run('tls rotate-ca start');
  await operator.distribute(['client', ...cluster.ids]);
  await operator.updateClient();
  t.regex(await operator.waitUntilReady(), /rotate-ca reissue/);
  await operator.run('tls rotate-ca reissue');
  await operator.distribute([...cluster.ids]);
  const earlyStatus = await operator.status();
  t.is(earlyStatus.code, 1);
  t.regex(earlyStatus.text, /gateway.*uses the old CA/);
  await operator.distribute(['client']);
  t.regex(await operator.waitUntilReady(), /rotate-ca finish/);
  await operator.run('tls rotate-ca finish');
  await operator.distribute(['client', ...cluster.ids]);
  await operator.updateClient();
  t.regex(await operator.waitUntilReady(), /The cluster is secured/);

  const { acknowledged, failures } = await stopWriter();
  t.deepEqual(failures, []);
  t.true(acknowledged.length > 0);
  for (const id of cluster.ids) {
    const journal = await until(`${id} has every write`, async () => {
      const response = await operator.fetch(`/v1/entries?limit=5000&server=${id}`);
      const { entries = [] } = (await response.json()) as { entries?: EntryBody[] };
      return entries.length >= acknowledged.length && entries.map(({ data }) => data);
    });
    t.deepEqual(journal, acknowledged);
  }
  const message = /not signed by a trusted CA/;
  await t.throwsAsync(operator.run(`security status --ca ${oldCa}`), { message });
});
