// needs: chromium
import type { Browser, Page } from 'playwright-core';
import { Cluster } from '../../lab/src/cluster.ts';
import { Lab, testLabName } from '../../lab/src/lab.ts';
import { go, launchBrowser, openTab, sees } from './testing/browser.ts';
import { billingUnit } from './testing/lab-units.ts';
import { startWeb } from './testing/web-process.ts';
import type { WebProcess } from './testing/web-process.ts';

jest.setTimeout(300_000);

const lab = new Lab(testLabName('w'));
let cluster: Cluster;
let browser: Browser;
let web: WebProcess;
let page: Page;
let errors: string[];

beforeAll(async () => {
  browser = await launchBrowser();
  cluster = await Cluster.up(3, {}, lab);
  web = await startWeb(`unix:${await lab.socket(1)}`, [], { SUDO_USER: 'operator' });
  ({ page, errors } = await openTab(browser));
  await page.goto(web.link);
  await sees(page, 'h1', 'All is well.');
});

afterAll(async () => {
  await browser?.close();
  await web?.stop();
  await lab.down();
});

test('by keys alone from the verdict to the reason in the journal, and to a restart', async () => {
  const { id, name } = await lab.machine(2);
  await (await cluster.api()).writeUnits([billingUnit(id)]);
  await sees(page, 'h1', 'There is one problem.');
  await sees(
    page,
    '.causes',
    new RegExp(`billing has failed on ${name}.*1/FAILURE.*FATAL: cannot reach`),
  );
  await page.keyboard.press('j');
  await page.keyboard.press('Enter');
  await sees(page, '.journal', 'FATAL: cannot reach ledger-db:5432');
  await lab.sh(2, 'touch /run/ledger-is-up');
  await page.keyboard.press('Tab');
  await sees(page, ':focus', /^Restart$/);
  await page.keyboard.press('Enter');
  await sees(page, '.rows', 'active (running)');
  await sees(page, '.events', 'restart asked for, by operator@');
  await page.keyboard.press('1');
  await sees(page, 'h1', 'All is well.');
  expect(errors).toEqual([]);
});

test('after a power cut the machine is named and keeps its place; after its boot all is well', async () => {
  const { id, name } = await lab.machine(3);
  await cluster.launch([
    {
      name: 'db.service',
      file: `[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMachineID=${id}\n`,
    },
  ]);
  await go(page, '#/');
  await sees(page, '.copy.up', 'db');
  const places = () =>
    page
      .locator('.tile bdi')
      .evaluateAll((names) =>
        names.map((each) => `${each.textContent} at ${each.getBoundingClientRect().x}`),
      );
  const before = await places();
  await lab.kill(3);
  await sees(page, '.causes', new RegExp(`^${name} is absent no other machine can take db$`));
  expect(await places()).toEqual(before);
  await page.reload();
  await sees(page, '.picture section:first-child .absent', name);
  expect(await places()).toEqual(before);
  await lab.boot(3);
  await sees(page, 'h1', 'All is well.');
  await sees(page, '.copy.up', 'db');
  expect(errors).toEqual([]);
});
