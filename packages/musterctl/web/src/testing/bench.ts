import { cpus, loadavg } from 'node:os';
import type { Browser, Page } from 'playwright-core';
import { percentile, renderTable } from '../../../../dev/bench/src/row.ts';
import type { Row } from '../../../../dev/bench/src/row.ts';
import { go, launchBrowser, openTab, takeListBytes } from './browser.ts';
import { idOf, MadeUpCluster } from '../../../../api/src/testing/made-up-cluster.ts';
import { pageBytes } from './page-size.ts';
import { startWeb } from './web-process.ts';

/* npm run bench:web. The browser, musterctl and the API server share this computer. */

function row(what: string, value: number, unit = ''): Row {
  const measured = `${value.toFixed(value < 100 ? 1 : 0)} ${unit}`;
  return { what, measured, floor: null, ratio: null };
}

/** Returns the ms from an action until the browser has painted the verdict and the machines. */
async function timeTo(page: Page, verdict: string, act: () => unknown): Promise<number> {
  const begun = Date.now();
  await act();
  // The browser takes the time, because this process is the API server, and may be busy then.
  const painted = await page.evaluate(async (text) => {
    while (
      !document.querySelector('h1')?.textContent?.startsWith(text) ||
      !document.querySelector('.picture')
    )
      await new Promise(requestAnimationFrame);
    await new Promise(requestAnimationFrame);
    return Date.now();
  }, verdict);
  return painted - begun;
}

async function measureChanges(page: Page, cluster: MadeUpCluster): Promise<Row[]> {
  const times: number[] = [];
  const sizes: number[] = [];
  for (let round = 0; round < 7; round++) {
    await page.waitForTimeout(1200);
    await takeListBytes(page);
    const isFailure = round % 2 === 0;
    const change = (): void =>
      isFailure ? cluster.fail('web@1.service', 1) : cluster.report('web@1.service');
    times.push(await timeTo(page, isFailure ? 'web@1' : 'All is well.', change));
    sizes.push((await takeListBytes(page)) / 1000);
  }
  return [
    row('lists after a change, median', percentile(sizes, 0.5), 'KB'),
    row('a change is seen, median', percentile(times, 0.5), 'ms'),
  ];
}

async function measureViews(page: Page): Promise<Row[]> {
  const devtools = await page.context().newCDPSession(page);
  let elements = 0;
  let heap = 0;
  for (const view of [
    '#/units',
    '#/units?q=web',
    '#/unit/web@1.service',
    `#/machine/${idOf(1)}`,
    '#/events',
    '#/',
  ]) {
    await go(page, view);
    await page.waitForTimeout(1000);
    elements = Math.max(elements, await page.locator('*').count());
    heap = Math.max(heap, (await devtools.send('Runtime.getHeapUsage')).usedSize);
  }
  // Browsers report tasks from 50 ms on.
  const longest = await page.evaluate(() => {
    const observer = new PerformanceObserver(() => {});
    observer.observe({ type: 'longtask', buffered: true });
    return Math.max(50, ...observer.takeRecords().map(({ duration }) => duration));
  });
  return [
    row('longest task of the main thread', longest, 'ms'),
    row('JavaScript heap', heap / 1e6, 'MB'),
    row('elements in the largest view', elements),
  ];
}

async function measure(browser: Browser, machines: number): Promise<Row[]> {
  process.stderr.write(`bench: ${machines} machines with ${machines * 20} units\n`);
  const cluster = await MadeUpCluster.open(machines, machines * 20);
  const web = await startWeb(cluster.endpoint);
  const { page } = await openTab(browser);
  try {
    const verdict = row(
      `to the verdict, ${machines} machines`,
      await timeTo(page, 'All is well.', () => page.goto(web.link)),
      'ms',
    );
    if (machines < 1000)
      return [row('page, all files, gzip', (await pageBytes(web.link)) / 1000, 'KB'), verdict];
    const lists = row('lists of the latter, gzip', (await takeListBytes(page)) / 1000, 'KB');
    return [
      verdict,
      lists,
      ...(await measureChanges(page, cluster)),
      ...(await measureViews(page)),
    ];
  } finally {
    await page.context().close();
    await web.stop();
    await cluster.api.close();
  }
}

async function main(): Promise<void> {
  const browser = await launchBrowser();
  try {
    const rows = [...(await measure(browser, 3)), ...(await measure(browser, 1000))];
    console.log(
      `Chromium ${browser.version()}, ${cpus().length} CPUs, load ${loadavg()[0]}\n\n${renderTable(rows)}`,
    );
  } finally {
    await browser.close();
  }
}

void main();
