import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import { Queue } from '../../src/sdk/jobs/index.ts';
import { launchChromium, markup } from '../e2e/console/console-tab.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { startProgram } from '../fixtures/programs.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { SecuredGateway } from '../gateway/auth/secured-gateway.ts';
import { openClient } from '../sdk/client/conformance.ts';
import { captureAll, readCodeBlocks, readPage } from './pages.ts';

const guide = 'docs/guides/browser-streams.md';
const waitMs = 60_000;

/**
 * Wraps the guide's model, so that faults arrive at known points of a reply. After the word
 * `until-NAME`, it waits for the file NAME. It ignores its signal, which leaves only the fence.
 */
const scriptedModel = `
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import * as guide from './guide-stand-ins.mjs';
export const { authenticate } = guide;
export async function* generate(conversation) {
  try {
    for await (const token of guide.generate(conversation)) {
      if (token === ' fail') throw new Error('the model failed');
      yield token;
      while (token.startsWith(' until-') && !existsSync(token.slice(7))) await sleep(20);
      while (token === ' endless') yield await sleep(20, '.');
    }
  } finally {
    console.log('ended:', conversation.findLast(({ type }) => type === 'question').text);
  }
}`;

/** Starts a secured cluster, and saves the guide's files in its folder. */
async function setUp(t: ExecutionContext) {
  const cluster = await TestCluster.create(t, { security: 'require', timing: 'default' });
  const { folder: cwd, ids } = cluster;
  const [port, ...gatewayPorts] = await freePorts(1 + ids.length);
  for (const [index, id] of ids.entries()) {
    cluster.extraFlags.set(id, ['--http', `${gatewayPorts[index]}`]);
    cluster.startServer(id);
  }
  cluster.startGateway();
  const gateway = new SecuredGateway(cluster);
  await gateway.waitUntilReady();
  const grants = captureAll(readCodeBlocks(guide, 'In production')[0], /(\w+:\w+:\S+)/g);
  const { token } = await gateway.addUserWithGrants(...grants);

  for (const [, name = '', code = ''] of readPage(guide).matchAll(/^```\w+ (\S+)\n(.*?)^```$/gms))
    writeFileSync(join(cwd, name.replace(/^stand-ins/, 'guide-$&')), code);
  writeFileSync(join(cwd, 'stand-ins.mjs'), scriptedModel);
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(resolve('.'), join(cwd, 'node_modules/gossip-raft'));
  const env = {
    ...process.env,
    PORT: `${port}`,
    CHAT_USERS: 'ada:secret,bob:other',
    GOSSIP_RAFT_TOKEN: token,
    NODE_EXTRA_CA_CERTS: cluster.security.caFile,
  };
  async function startApplication() {
    // The leader's gateway comes first, so that killing the leader also breaks the tails.
    const offset = ids.indexOf(await cluster.leader());
    const urls = ids.map((_, n) => `https://127.0.0.1:${gatewayPorts[(offset + n) % ids.length]}`);
    const application = startProgram(t, [process.execPath, 'server.mjs', ...urls], { cwd, env });
    await application.waitFor(/^listening$/m);
    return application;
  }
  const resume = (name: string): void => writeFileSync(join(cwd, name), '');
  return { cluster, url: `http://127.0.0.1:${port}`, startApplication, resume };
}

const readTexts = (tab: Page): Promise<string[]> => tab.locator('main > *').allTextContents();

async function ask(tab: Page, question: string): Promise<void> {
  await tab.getByLabel('Question').fill(question);
  await tab.getByRole('button', { name: 'Ask' }).click();
}

/** The texts of a question and of its reply, which has got as far as `lastWord`. */
function toTexts(question: string, lastWord = ''): string[] {
  const said = question.slice(0, question.lastIndexOf(lastWord) + lastWord.length);
  return [question, `You said: ${said}`];
}

testUnless(missingProgram('chromium'))(
  "the guide's chat stays exact through a reload, kills, a cancellation and a deletion",
  async t => {
    const { cluster, url, startApplication, resume } = await setUp(t);
    const client = openClient(cluster, 'http');
    t.teardown(() => client.close());
    let application = await startApplication();
    const browser = await launchChromium();
    t.teardown(() => browser.close());
    const problems: string[] = [];
    async function openTab(username: string, password: string): Promise<Page> {
      const tab = await browser.newPage({ httpCredentials: { username, password } });
      tab.setDefaultTimeout(waitMs);
      tab.on('pageerror', ({ message }) => problems.push(message));
      await tab.goto(url);
      return tab;
    }
    const [first, second] = [await openTab('ada', 'secret'), await openTab('ada', 'secret')];
    const other = await openTab('bob', 'other');
    async function expectTexts(step: string, expected: string[], tabs = [first, second]) {
      for (const tab of tabs) {
        const isExact = async () => isDeepStrictEqual(await readTexts(tab), expected);
        await until(step, isExact, waitMs).catch(() => t.log(application.output()));
        t.deepEqual(await readTexts(tab), expected, step);
      }
    }
    async function download(tab: Page): Promise<Record<string, unknown>[]> {
      const [file] = await Promise.all([
        tab.waitForEvent('download'),
        tab.getByText('Export').click(),
      ]);
      const lines = readFileSync(await file.path(), 'utf8').split('\n');
      return lines.filter(Boolean).map(line => JSON.parse(line));
    }
    const request = (login: string, path: string, init: RequestInit = {}, headers = {}) =>
      fetch(url + path, {
        ...init,
        headers: { authorization: `Basic ${btoa(login)}`, ...headers },
      });

    t.is((await request('ada:other', '/events')).status, 401);
    t.is((await request('bob:other', '/events?chat=../ada/first')).status, 400);
    t.is((await request('bob:other', '/events', {}, { 'last-event-id': 'x' })).status, 400);
    await ask(other, 'hello');
    const otherTexts = [...toTexts('hello'), 'done'];
    await expectTexts('the reply to another user', otherTexts, [other]);

    const count = (name: string): string =>
      Array.from({ length: 40 }, (_, n) => name + n).join(' ');
    const long = `${markup} é😀 ${count('a')} until-reload ${count('b')} until-kill ${count('c')} until-failover ${count('d')} until-end .`;
    await ask(first, long);
    await expectTexts('the start of a reply', toTexts(long, 'until-reload'));
    t.is((await request('ada:secret', '/reply', { method: 'PUT', body: 'early' })).status, 409);
    resume('reload');
    await first.reload();
    await expectTexts('a reload', toTexts(long, 'until-kill'));

    // A page that starts again would replace this element.
    const heading = await second.locator('h3').elementHandle();
    await application.stop('SIGKILL');
    resume('kill');
    application = await startApplication();
    await expectTexts('a killed application', toTexts(long, 'until-failover'));

    resume('failover');
    await cluster.kill(await cluster.leader());
    resume('end');
    const finished = [...toTexts(long), 'done'];
    await expectTexts('a killed leader', finished);
    t.true(await heading?.evaluate(element => Reflect.get(element, 'isConnected')));
    t.is(await first.locator('main > * > *').count(), 0);

    const exported = await download(first);
    const lastStart = exported.findLastIndex(({ type }) => type === 'start');
    t.like(exported, [{ chat: 'first', type: 'question', text: long }, { attempt: 1 }]);
    t.true(Number(exported[lastStart]?.['attempt']) >= 2);
    const tokens = exported.slice(lastStart).map(({ text }) => text);
    t.is(tokens.join(''), finished[1] as string);

    const stopped = 'stop until-stopped too late';
    await ask(second, stopped);
    await expectTexts('a second reply', [...finished, ...toTexts(stopped, 'until-stopped')]);
    await first.getByRole('button', { name: 'Stop' }).click();
    const cancelled = [...finished, ...toTexts(stopped, 'until-stopped'), 'cancelled'];
    await expectTexts('a cancellation', cancelled);
    resume('stopped');
    await application.waitFor(/^ended: stop/m);

    await ask(first, 'fail');
    await until('the failure', async () => (await readTexts(first)).at(-1) === 'dead', waitMs);
    t.deepEqual((await readTexts(first)).slice(0, -2), [...cancelled, 'fail']);

    await ask(first, 'endless');
    await second.getByText('You said: endless...').waitFor();
    const [hasBatch, mayProcess] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    t.teardown(() => mayProcess.resolve());
    const holdBatch = (): Promise<void> => {
      hasBatch.resolve();
      return mayProcess.promise;
    };
    client.log.consume('slow', holdBatch, { prefix: 'chat/' }).catch(hasBatch.reject);
    await hasBatch.promise;
    await first.getByRole('button', { name: 'Delete' }).click();
    const isCancelled = async () => (await readTexts(first)).at(-1) === 'cancelled';
    await until('the cancellation before a deletion', isCancelled, waitMs);
    mayProcess.resolve();
    await expectTexts('a deletion', []);
    await application.waitFor(/^ended: endless/m);
    const queue = new Queue(client, 'chat');
    const { jobs } = await queue.list({ state: 'cancelled' });
    t.is(jobs.length, 2);
    for (const { id } of jobs) {
      await queue.retry(id);
      await queue.finished(id);
    }
    t.deepEqual(await download(first), []);
    t.deepEqual((await client.kv.list({ prefix: 'chat/' })).items, []);

    await ask(second, 'again');
    await expectTexts('a new conversation', [...toTexts('again'), 'done']);
    await expectTexts("the other user's conversation", otherTexts, [other]);
    t.deepEqual(problems, []);
  },
);
