import { Cluster } from '../../../../dev/lab/src/cluster.ts';
import { Lab } from '../../../../dev/lab/src/lab.ts';
import { launchBrowser, openTab, sees, until } from './browser.ts';
import { startWeb } from './web-process.ts';

/*
 * Takes the picture of the README. `scripts/web picture` deploys the shop with `scripts/up`, runs
 * this, and removes the lab.
 */

const path = 'docs/web.png';

/** The time for the cards and the events to follow the units. */
const settleMs = 5000;

async function main(): Promise<void> {
  // The lab runs already, so this only waits until it is settled.
  const cluster = await Cluster.up(3, {}, new Lab('photo'));
  const { lab } = cluster;
  // The other units fail over, so only the loss of the database leaves a unit pending.
  const lost = await cluster.waitForActive('shop-db.service', [1, 2, 3], 60_000, 1);
  const web = await startWeb(`unix:${await lab.socket(lost === 1 ? 2 : 1)}`);
  try {
    await photograph(web.link, () => {
      console.log(`cutting the power of ${cluster.at(lost).name}, which has the database`);
      return lab.kill(lost);
    });
    console.log(path);
  } finally {
    await web.stop();
  }
}

async function photograph(link: string, cutPower: () => Promise<void>): Promise<void> {
  const browser = await launchBrowser();
  try {
    const { page } = await openTab(browser, { viewport: { width: 1360, height: 740 } });
    const untilUp = (prefix: string, wanted: number): Promise<void> =>
      until(
        `${wanted} of ${prefix}* to be up`,
        () => page.locator(`.tile.present .copy.up[title^="${prefix}"]`).count(),
        (up) => up === wanted,
      );
    await page.goto(link);
    await untilUp('shop-web@', 3);
    await cutPower();
    await sees(page, '.causes', 'shop-db');
    await untilUp('shop-web@', 3);
    await untilUp('shop-worker', 1);
    await page.waitForTimeout(settleMs);
    await page.screenshot({ path, fullPage: true });
  } finally {
    await browser.close();
  }
}

void main();
