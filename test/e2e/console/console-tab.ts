import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import axe from 'axe-core';
import { type Browser, chromium, type Locator, type Page } from 'playwright-core';

/** Text that would add an element, and run a script, if a page treated it as HTML. */
export const markup = '<img src=x onerror=alert(1)><b>bold</b>';

const desktop = { width: 1280, height: 900 };
const phone = { width: 390, height: 844 };
const timeoutMs = 45_000;
/** If set, `review` saves its screenshots in this directory. */
const screenshotFolder = process.env['CONSOLE_SCREENSHOTS'];

export const launchChromium = (): Promise<Browser> =>
  chromium.launch({
    executablePath: execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim(),
    // Users' browsers keep the pages that they leave.
    ignoreDefaultArgs: ['--disable-back-forward-cache'],
    args: [
      ...['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-sync'],
      ...['--disable-background-networking', '--disable-component-update', '--no-proxy-server'],
      '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    ],
  });

/** A browser tab that shows the console. Its methods wait for what they look for. */
export class ConsoleTab {
  readonly page: Page;
  /** Console errors, uncaught exceptions, alerts and requests to other origins. */
  readonly problems: string[] = [];
  #expectedFailures: RegExp | undefined;

  private constructor(page: Page, origin: string) {
    this.page = page;
    page.setDefaultTimeout(timeoutMs);
    page.on('pageerror', error => this.problems.push(`${error.stack}`));
    page.on('dialog', dialog => this.problems.push(`alert: ${dialog.message()}`));
    page.on('request', request => {
      if (!request.url().startsWith(origin)) this.problems.push(`request: ${request.url()}`);
    });
    page.on('console', message => {
      const text = `${message.text()} ${message.location().url}`;
      const isExpected = text.startsWith('Failed to load') && this.#expectedFailures?.test(text);
      if (message.type() === 'error' && !isExpected) this.problems.push(text);
    });
  }

  static async open(browser: Browser, url: string): Promise<ConsoleTab> {
    // The test cluster's CA is not in the browser's trust store.
    const page = await browser.newPage({ viewport: desktop, ignoreHTTPSErrors: true });
    const tab = new ConsoleTab(page, new URL(url).origin);
    await page.goto(url);
    return tab;
  }

  /** Chromium logs every failed request as an error. Declares those that the test provokes. */
  expectFailedRequests(pattern: RegExp): void {
    this.#expectedFailures = pattern;
  }

  panel(name: string): Locator {
    return this.page.getByRole('region', { name, exact: true });
  }

  row(table: string, text: string | RegExp): Locator {
    const rows = this.page.getByRole('table', { name: table, exact: true }).locator('tbody tr');
    return rows.filter({ hasText: text });
  }

  button(name: string | RegExp, scope: Page | Locator = this.page): Locator {
    return scope.getByRole('button', { name, exact: true });
  }

  async follow(...links: readonly (string | RegExp)[]): Promise<void> {
    for (const name of links) {
      await this.page.getByRole('link', { name, exact: true }).first().click();
    }
  }

  see(text: string | RegExp, scope: Page | Locator = this.page): Promise<void> {
    return scope.getByText(text).first().waitFor();
  }

  /** Types into a one-field form and submits it. */
  async lookUp(label: string, text: string): Promise<void> {
    await this.page.getByLabel(label, { exact: true }).fill(text);
    await this.page.keyboard.press('Enter');
  }

  /** Opens an address of the console, such as `/queues?queue=mail`. */
  async visit(address: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(address)}`);
  }

  /** Lets the gateway handle the next request to a URL, and drops its response. */
  async loseNextResponse(url: RegExp): Promise<void> {
    await this.page.route(url, route => route.fetch().then(() => route.abort()), { times: 1 });
  }

  /** Holds back the next request to a URL until the returned function is called. */
  async holdNextRequest(url: RegExp): Promise<() => void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    // The page may have aborted the request meanwhile.
    await this.page.route(
      url,
      route => promise.then(() => route.continue()).catch(() => undefined),
      { times: 1 },
    );
    return resolve;
  }

  get dialog(): Locator {
    return this.page.getByRole('dialog');
  }

  /** Fills in and submits the open dialog. */
  async submit(button: string, fields: Readonly<Record<string, string>> = {}): Promise<void> {
    for (const [label, value] of Object.entries(fields)) {
      await this.dialog.getByLabel(label).fill(value);
    }
    await this.button(button, this.dialog).click();
  }

  /** Clicks a button, and submits its dialog successfully. */
  async confirm(name: string, submit = name, fields: Record<string, string> = {}): Promise<void> {
    await this.button(name).click();
    await this.submit(submit, fields);
    await this.dialog.waitFor({ state: 'detached' });
  }

  /** Checks the current view for accessibility and overflow, on a desktop and a dark phone. */
  async review(name: string): Promise<void> {
    const { page } = this;
    await page.getByLabel('Loading').first().waitFor({ state: 'detached' });
    assert.equal(await page.locator('main img[src="x"], main b').count(), 0, 'markup was parsed');
    if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source);
    for (const [viewport, colorScheme] of [
      [phone, 'dark'],
      [desktop, 'light'],
    ] as const) {
      const view = `${name}-${viewport.width}-${colorScheme}`;
      await page.setViewportSize(viewport);
      await page.emulateMedia({ colorScheme });
      const { violations } = await page.evaluate<axe.AxeResults>(
        'axe.run({ preload: false, resultTypes: ["violations"] })',
      );
      for (const { id, nodes } of violations) {
        this.problems.push(`${view}: ${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`);
      }
      const width = await page.evaluate<number>('document.documentElement.scrollWidth');
      if (width > viewport.width) this.problems.push(`${view} is ${width} pixels wide`);
      await this.#saveScreenshot(view);
    }
  }

  async #saveScreenshot(name: string): Promise<void> {
    if (screenshotFolder === undefined) return;
    const path = join(screenshotFolder, `${name}.png`);
    await this.page.screenshot({ path, fullPage: true, animations: 'disabled', caret: 'initial' });
  }
}
