// suite: nightly
// lab: 100 s
// needs: chromium root:podman
import type { Browser, Page } from 'playwright-core';
import { Cluster } from '../../../dev/lab/src/cluster.ts';
import { putFiles } from '../../../dev/lab/src/fixtures/podman-cluster.ts';
import { Lab, longLease, testLabName, waitFor } from '../../../dev/lab/src/lab.ts';
import { go, launchBrowser, openTab, sees } from './testing/browser.ts';
import { startWeb } from './testing/web-process.ts';
import type { WebProcess } from './testing/web-process.ts';

jest.setTimeout(400_000);

const lab = new Lab(testLabName('wf'));
let browser: Browser;
let web: WebProcess;
let page: Page;

// The page asks the first machine, and the project runs on the second.
beforeAll(async () => {
  browser = await launchBrowser();
  await Cluster.up(2, { ...longLease, system: 'podman', storage: true }, lab);
  await putFiles(lab, 1, {
    '/srv/backup.env': 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=sesame\n',
    '/srv/wiki/muster.yaml': 'project: wiki\n',
    '/srv/wiki/wiki.service': `[Service]
ExecStart=sh -c 'dd if=/dev/zero of=/var/lib/wiki/rows bs=3M count=1 conv=notrunc; env >/run/wiki.env; while sleep 0.1; do :; done'
StateDirectory=wiki
EnvironmentFile=-/run/credstore/wiki-env
[X-Fleet]
MachineID=${(await lab.machine(2)).id}
Sticky=yes
Backup=yearly
BackupStop=yes
`,
  });
  await lab.sh(1, 'musterctl apply --yes /srv/wiki');
  web = await startWeb(`unix:${await lab.socket(1)}`);
  ({ page } = await openTab(browser));
  await page.goto(web.link);
  await sees(page, '.not-set-up', 'Not set up:');
  await page.click('.not-set-up summary');
});

afterAll(async () => {
  await browser?.close();
  await web?.stop();
  await lab.down();
});

/** Samples and backups take longer than `sees` waits. */
function seesLater(selector: string, expected: RegExp): Promise<void> {
  const probe = async () => {
    const saw = (await page.innerText(selector)).replace(/\s+/g, ' ');
    return expected.test(saw)
      ? { done: true as const, value: undefined }
      : { done: false as const, saw };
  };
  return waitFor(`${expected} in ${selector}`, probe, 180_000);
}

test('a variable from the page reaches the unit', async () => {
  await go(page, '#/project/wiki');
  await page.getByLabel('Name').fill('GREETING');
  await page.getByLabel('Value').fill('a "b" $c');
  await page.getByText('Set and restart').click();
  await sees(page, '.variables .metadata', 'GREETING');
  const read = 'timeout 90 sh -c "until grep ^GREETING /run/wiki.env; do sleep 1; done"';
  expect(await lab.sh(2, read)).toBe('GREETING=a "b" $c');
});

test('a backup from the page gets an age, a size and a verification', async () => {
  const questions: string[] = [];
  page.on('dialog', (dialog) => {
    questions.push(dialog.message());
    void dialog.accept();
  });
  await page.getByText('Back up now').click();
  await sees(page, '.backups', /no backup yet.*there is no storage/);
  expect(questions).toEqual([expect.stringContaining('wiki.service is stopped')]);
  await lab.sh(1, 'musterctl credential set wiki-backup.env /srv/backup.env');
  await lab.sh(
    2,
    'timeout 90 sh -c "until test -e /run/credstore/wiki-backup.env; do sleep 1; done"',
  );
  await page.getByText('Back up now').click();
  await sees(page, '.backups', 'Requested at');
  await seesLater('.backups', /ago · 3(\.0)?M · verified \d+ \w+ ago/);
});

test('the machines have their own samples, and know their last update', async () => {
  await seesLater('.history', /CPU, up to (?!0%)/);
  await go(page, `#/machine/${(await lab.machine(2)).id}`);
  await sees(page, '.history', /CPU, up to .*Memory, up to .*Disk \/, up to/);
  await lab.sh(
    2,
    `date -d '-75 hours' "+%F %T upgrade dpkg:all 1 $(dpkg-query -W dpkg | cut -f2)" >>/var/log/dpkg.log`,
  );
  await go(page, '#/cluster');
  await sees(page, '.systems', /Debian GNU\/Linux 13.*last update: 3 days ago/);
});
