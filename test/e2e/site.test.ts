import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import { pages } from '../docs/pages.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { launchChromium } from './console/console-tab.ts';

const run = promisify(execFile);
const readPage = (path: string): string => readFileSync(`site/dist/${path}`, 'utf8');
const browserTest = testUnless(missingProgram('chromium'));

/** Opens a tab of a laptop's width, whose requests are answered from the built files. */
async function openTab(t: ExecutionContext, javaScriptEnabled: boolean): Promise<Page> {
  t.timeout(10 * 60_000);
  const browser = await launchChromium();
  t.teardown(() => browser.close());
  const viewport = { width: 1280, height: 800 };
  const page = await browser.newPage({ baseURL: 'http://site.test', viewport, javaScriptEnabled });
  page.setDefaultTimeout(120_000);
  await page.route('**', route =>
    route
      .fulfill({ path: `site/dist${new URL(route.request().url()).pathname}` })
      .catch(() => route.abort()),
  );
  return page;
}

// The build also fails on a dead link.
test.serial('npm run site builds the manual, the SDK reference and the OpenAPI page', async t => {
  t.timeout(15 * 60_000);
  await run('npm', ['run', 'site']);
  t.true(readPage('docs/quick-start.html').includes('put_all'));
  t.true(readPage('index.html').includes('href="/icon.svg"'));
  t.regex(readPage('icon.svg'), /<svg/);
  t.true('/put_all' in JSON.parse(readPage('openapi/openapi.json')).paths);
});

test.serial("the SDK reference begins with createClient and lists each method's options", t => {
  const [, firstItem] =
    /<main.*?<li><a [^>]+>(\w+)/s.exec(readPage('sdk/gossip-raft/client/index.html')) ?? [];
  t.is(firstItem, 'createClient');
  const journal = readPage('sdk/gossip-raft/client/interfaces/Journal.html').replaceAll(
    '<wbr>',
    '',
  );
  for (const name of ['after', 'idempotencyKey', 'handlerTimeoutMs'])
    t.true(journal.includes(`options.${name}`), name);
});

browserTest('no table of a guide or reference page is clipped on a laptop', async t => {
  const page = await openTab(t, false);
  const clipped: string[] = [];
  for (const { path } of pages.filter(({ path }) =>
    /^docs\/(guides|operations|reference)/.test(path),
  )) {
    await page.goto(path.replace(/md$/, 'html'));
    await page.evaluate('document.fonts.ready.then(() => true)');
    const firstCells = await page.evaluate<string[]>(`[...document.querySelectorAll('main table')]
      .filter(table => table.scrollWidth > table.clientWidth + 1)
      .map(table => table.querySelector('td').textContent)`);
    clipped.push(...firstCells.map(text => `${path}: ${text}`));
  }
  t.deepEqual(clipped, []);
});

/** Opens a page, searches from it, and returns the addresses of the results. */
async function search(page: Page, path: string, query: string): Promise<string[]> {
  await page.goto(path);
  // The button does nothing until Vue has mounted the page.
  await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
  await page.getByRole('button', { name: 'Search' }).click();
  await page.locator('#localsearch-input').fill(query);
  await page.locator('a.result').first().waitFor();
  return listLinks(page, 'a.result');
}

const listLinks = (page: Page, selector: string): Promise<string[]> =>
  page.evaluate(`[...document.querySelectorAll('${selector}')].map(a => a.getAttribute('href'))`);

browserTest('the first search result for put_all is its reference', async t => {
  const [first] = await search(await openTab(t, true), 'index.html', 'put_all');
  t.is(first, '/docs/reference/http-api.html#post-put_all');
});

browserTest('the manual and the internals each have their own sidebar and search', async t => {
  const page = await openTab(t, true);
  for (const path of ['docs/index.html', 'docs/internals/index.html']) {
    const results = await search(page, path, 'snapshot');
    const sidebar = await listLinks(page, '.VPSidebar a');
    t.true(results.length >= 5 && sidebar.length >= 5, path);
    const strays = [...results, ...sidebar].filter(
      link => link.includes('internals/') !== path.includes('internals/'),
    );
    t.deepEqual(strays, [], path);
  }
});
