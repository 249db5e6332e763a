// lab: 50 s
// needs: chromium git
import type { Browser, Page } from 'playwright-core';
import { Cluster } from '../../../dev/lab/src/cluster.ts';
import { UnitRepository } from '../../../dev/lab/src/fixtures/unit-repository.ts';
import { Lab, testLabName } from '../../../dev/lab/src/lab.ts';
import { go, launchBrowser, openTab, sees } from './testing/browser.ts';
import { billingUnit, notesProject } from './testing/lab-units.ts';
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
  await sees(page, 'h1', /^billing /);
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

// Each test begins with what the one before it has left running.
describe('a project', () => {
  const markup = '<img src=x onerror=alert(1)>';
  const serve = (version: string): string => `echo '${version} ${markup}'; exec sleep infinity`;
  const row = (index: number) => page.locator('.revisions .row').nth(index);
  let repository: UnitRepository;
  beforeAll(() => {
    repository = new UnitRepository();
  });
  afterAll(() => repository.remove());

  async function deploy(subject: string, script: string, config: string): Promise<string> {
    const commit = repository.commit(subject, notesProject(script, config));
    const ran = await lab.musterctl(['apply', '--yes', '--no-block', repository.directory]);
    expect(ran.stdout).toContain('is stored');
    return commit;
  }

  test('a good deploy shows its progress, commit, changes, log and usage', async () => {
    await deploy('First', serve('v1'), 'a');
    await sees(page, '.projects', 'notes revision 1: deployed 3 of 3 instances up');
    await page.getByRole('link', { name: 'up notes', exact: true }).click();
    const commit = await deploy(`Second ${markup}`, serve('v2'), 'bb');
    await sees(page, '.rollout', /(changing|waiting|done): notes-/);
    await sees(page, '.revisions', `2 deployed ${commit} · Second ${markup} by `);
    await sees(page, '.journal', `notes-web@1 v1 ${markup}`);
    await sees(page, '.journal', `notes-db v2 ${markup}`);
    await sees(page, '.instance-table', /notes-web@2 active \(running\) for \d+ \w+ \S+-\d CPU/);
    await row(0).getByText('Changes').click();
    await sees(page, '.diff', /notes-db.service .* - .*v1.* \+ .*v2.*notes-web@.*~ config 2B/);
    expect(await page.locator('body img, .rollout').count()).toBe(0);
  });

  test('a failed deploy is rolled back, not in progress, and shows the error [nightly]', async () => {
    await deploy('Third', `echo 'FATAL: ${markup}'; sleep 1; exit 1`, 'bb');
    await sees(page, '.lead', 'revision 3: failed · 3 of 3 instances up');
    await sees(page, '.failure-log', `FATAL: ${markup}`);
    await sees(page, '.rollout', 'rolled back: notes-db, notes-web@');
    await row(0).getByText('Changes').click();
    // notes-db runs the file of revision 2 again, and is still compared by that of revision 3.
    await sees(page, '.diff', /notes-db.service, notes-web@.* - .*v2.* \+ .*FATAL/);
    await page.getByLabel('Changes since').selectOption('1');
    await sees(
      page,
      '.diff',
      /notes-db.service \[Service\] ExecStart= - [^+]*v1[^+]* \+ [^+]*FATAL.*~ config/,
    );
    await go(page, '#/');
    await sees(page, '.projects', 'revision 3: failed');
    await sees(page, '.causes', 'rolled back: notes-db');
    await sees(page, '.causes', `FATAL: ${markup}`);
    expect(await page.locator('body img, .under-way').count()).toBe(0);
  });

  test('an undo shows its plan, and happens only when that is confirmed [nightly]', async () => {
    await page.getByText('Open the project').click();
    await row(2).getByText('Roll back').click();
    await sees(page, '.undo', /revision 4, back to revision 1.*Restarted:.*\+ .*v1/);
    await row(2).getByText('Cancel').click();
    await row(2).getByText('Roll back').click();
    const confirm = page.getByRole('button', { name: 'Yes, roll back to revision 1' });
    await confirm.waitFor();
    expect(await (await cluster.api()).rollout('notes')).toMatchObject({ number: 3 });
    await confirm.click();
    await sees(
      page,
      '.revisions',
      /4 deployed back to revision 1 .* by operator@.* 3 not completed/,
    );
    expect((await (await cluster.api()).unit('notes-db.service'))?.file).toContain('v1');
    await lab.musterctl(['destroy', '--yes', '--project', 'notes']);
    await sees(page, 'h1', 'There is no such project.');
    // A request that was under way when the project was destroyed gets the status 404.
    expect(errors.splice(0).filter((error) => !error.includes('404'))).toEqual([]);
  });
});

test('after a power cut the machine is named and keeps its place; after its boot all is well [nightly]', async () => {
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
  await sees(
    page,
    '.causes',
    new RegExp(
      `^db is down, because the machine ${name} is unreachable No other machine can take db`,
    ),
  );
  expect(await places()).toEqual(before);
  await page.reload();
  await sees(page, '.picture section:first-child .absent', name);
  expect(await places()).toEqual(before);
  await lab.boot(3);
  await sees(page, 'h1', 'All is well.');
  await sees(page, '.copy.up', 'db');
  expect(errors).toEqual([]);
});
