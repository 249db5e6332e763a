import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { chromium } from 'playwright-core';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { waitFor } from '../../../../dev/lab/src/lab.ts';

const patienceMs = 25_000;

export function launchBrowser(): Promise<Browser> {
  const executablePath = (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((directory) => join(directory, 'chromium'))
    .find(existsSync);
  if (executablePath === undefined)
    throw new Error('there is no chromium in PATH; scripts/setup installs it');
  // Playwright turns off background traffic. The rule keeps what is left of it on this system.
  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--no-proxy-server',
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
  ];
  return chromium.launch({ executablePath, args });
}

/** Opens a tab with an empty profile. `errors` collects those of its console. */
export async function openTab(
  browser: Browser,
  options: BrowserContextOptions = {},
): Promise<{ page: Page; errors: string[] }> {
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, ...options });
  context.setDefaultTimeout(patienceMs);
  const page = await context.newPage();
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(error.stack ?? error.message));
  page.on('console', (message) => {
    if (message.type() === 'error') errors.push(`${message.text()} ${message.location().url}`);
  });
  return { page, errors };
}

/** Waits until the text of these elements, joined by ` | `, has the expected one in it. */
export function sees(page: Page, selector: string, expected: string | RegExp): Promise<void> {
  const read = async (): Promise<string> =>
    (await page.locator(selector).allInnerTexts()).join(' | ').replace(/\s+/g, ' ');
  return until(`${expected} in ${selector}`, read, (saw) =>
    typeof expected === 'string' ? saw.includes(expected) : expected.test(saw),
  );
}

export function until<T>(
  what: string,
  read: () => T | Promise<T>,
  isDone: (value: T) => boolean,
): Promise<void> {
  return waitFor<void>(
    what,
    async () => {
      const value = await read();
      return isDone(value)
        ? { done: true, value: undefined }
        : { done: false, saw: JSON.stringify(value) };
    },
    patienceMs,
  );
}

/** Goes to the view behind this `#`, and waits until the page has drawn it. */
export async function go(page: Page, hash: string): Promise<void> {
  await page.evaluate(async (next) => {
    if (location.hash === next) return;
    location.hash = next;
    await new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }));
  }, hash);
}

/** Returns the bytes of all lists that the page has read since the last call. */
export function takeListBytes(page: Page): Promise<number> {
  return page.evaluate(() => {
    const entries = performance.getEntriesByType('resource') as PerformanceResourceTiming[];
    performance.clearResourceTimings();
    return entries
      .filter(({ name }) => /\/v1\/(?!events)\w+\?/.test(name))
      .reduce((sum, entry) => sum + entry.encodedBodySize, 0);
  });
}
