import { Cluster } from '../../../lab/src/cluster.ts';
import { Lab } from '../../../lab/src/lab.ts';
import { launchBrowser, openTab, sees, until } from './browser.ts';
import { billingUnit } from './lab-units.ts';
import { startWeb } from './web-process.ts';

/* Takes the picture of the README. `scripts/web picture` runs this, and removes the lab. */

const path = 'docs/web.png';

async function main(): Promise<void> {
  console.log('booting three machines with the example units');
  const cluster = await Cluster.up(3, {}, new Lab('photo'));
  const { lab } = cluster;
  const applied = await lab.musterctl(['apply', '--yes', 'units']);
  if (applied.status !== 0) throw new Error(applied.stderr);
  const browser = await launchBrowser();
  const web = await startWeb(`unix:${await lab.socket(1)}`);
  try {
    const { page } = await openTab(browser, {
      viewport: { width: 1360, height: 740 },
      deviceScaleFactor: 1.5,
    });
    await page.goto(web.link);
    console.log('cutting the power of one of them');
    await lab.kill(3);
    await sees(page, '.causes', 'no other machine can take');
    await until(
      'the end of the failover',
      () => page.innerText('main'),
      (text) => !/waiting for another|\d changing/.test(text),
    );
    await (await cluster.api(1, 'root')).writeUnits([billingUnit((await lab.machine(2)).id)]);
    await sees(page, '.causes', /[2-9] s.*FATAL/);
    await page.screenshot({ path });
    console.log(path);
  } finally {
    await browser.close();
    await web.stop();
  }
}

void main();
