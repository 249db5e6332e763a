import { resolve } from 'node:path';
import { type Checkout, openCheckout } from '../selection/checkout.ts';
import { parseFeatures, tablePage } from '../selection/feature-table.ts';
import { selectTests, testsOfFeature } from '../selection/select-tests.ts';
import { findTableMistakes } from '../selection/table-mistakes.ts';

const checkout = openCheckout(resolve(import.meta.dirname, '../..'));
const page = checkout.read(tablePage);
const features = parseFeatures(page);
const e2e = 'packages/dev/e2e/src';

const selectedBy = (...changed: string[]) => selectTests(changed, features, checkout).tests;
const testsBelow = (folder: string) =>
  checkout.files.filter(
    (file) => file.startsWith(folder) && /(?<!\.release)\.test\.ts$/.test(file),
  );

function withFiles(added: Record<string, string>): Checkout {
  return {
    files: [...checkout.files, ...Object.keys(added)],
    read: (file) => added[file] ?? checkout.read(file),
  };
}

describe(`the table of features in ${tablePage}`, () => {
  test('has a row for each folder, and names only what exists', () => {
    expect(findTableMistakes(features, checkout)).toEqual([]);
  });

  test('gives each test file to a feature, and so to a job of the nightly workflow', () => {
    const run = new Set(features.flatMap((each) => testsOfFeature(each, features, checkout)));
    expect([...run].sort()).toEqual(testsBelow('packages/'));
  });

  test.each([
    ['packages/new/src/a.ts', 'new is in no row'],
    ['packages/core/src/new/a.ts', 'core/new is in no row'],
    ['units/new/a.service', './units/new is in no row'],
    [`${e2e}/new/a.ts`, 'e2e/new is in no row'],
    [`${e2e}/install/new.lab.test.ts`, `no feature runs ${e2e}/install/new.lab.test.ts`],
  ])('is refused after %s is added', (file, mistake) => {
    expect(findTableMistakes(features, withFiles({ [file]: '' }))).toEqual([mistake]);
  });

  test('is refused if a row names a folder or a test that does not exist', () => {
    const row = '| `new` | `core/gone` | `e2e/{data,gone}` |\n';
    const changed = parseFeatures(page.replace('| `units`', `${row}$&`));
    expect(findTableMistakes(changed, checkout)).toEqual([
      'new: core/gone does not exist',
      'new: there is no test e2e/gone',
    ]);
  });

  test('is refused if a row lacks a column', () => {
    const changed = page.replace('| `units`', '| `new` | `core` |\n$&');
    expect(() => parseFeatures(changed)).toThrow('write this row as');
  });
});

describe('a change', () => {
  const releaseUpgrade = `${e2e}/os-updates/release-upgrade.lab.test.ts`;
  const lostDatabase = `${e2e}/data/lost-database.lab.test.ts`;

  test('of updates selects the release upgrade, and not the lost database', () => {
    const tests = selectedBy('packages/updates/src/rollback.ts');
    expect(tests).toContain(releaseUpgrade);
    expect(tests).not.toContain(lostDatabase);
  });

  test('of data selects the lost database, and not the release upgrade', () => {
    const tests = selectedBy('packages/data/src/operations/move.ts');
    expect(tests).toContain(lostDatabase);
    expect(tests).not.toContain(releaseUpgrade);
  });

  test.each([
    ['packages/control/src/routes/a.ts', 'packages/control/'],
    ['packages/control/src/routes/a.ts', 'packages/api/'],
    ['packages/control/src/routes/a.ts', 'packages/ingress/'],
    ['packages/musterctl/deploy/src/sync/a.ts', 'packages/musterctl/cli/'],
  ])('of %s selects all tests in %s', (file, folder) => {
    expect(testsBelow(folder)).not.toEqual([]);
    expect(selectedBy(file)).toEqual(expect.arrayContaining(testsBelow(folder)));
  });

  test.each([
    ['packages/core/src/runtime/a.ts', ['records']],
    ['packages/core/src/data/a.ts', ['data']],
    ['packages/agent/src/prepare/tunnel.ts', ['firewall']],
    ['packages/network/src/nftables/a.ts', ['limits', 'firewall']],
    ['packages/core/README.md', ['manual']],
    ['scripts/package.d/apt.sh', ['packaging']],
  ])('of %s belongs to %j', (file, names) => {
    expect(selectTests([file], features, checkout).features.map(({ name }) => name)).toEqual(names);
  });

  test('of a test selects only that test, unless it was deleted', () => {
    expect(selectedBy(lostDatabase, `${e2e}/data/gone.lab.test.ts`)).toEqual([lostDatabase]);
  });

  test('of a helper selects its users, also through other helpers and packages', () => {
    const helper = 'packages/control/src/testing/first.ts';
    const added = withFiles({
      [helper]: '',
      'packages/control/src/testing/second.ts': "export { a } from './first.ts';",
      'packages/control/src/a.test.ts': "import { a } from './testing/first.ts';",
      'packages/api/src/b.test.ts': "import { a } from '@muster/control/testing/second';",
    });
    expect(selectTests([helper], features, added).tests).toEqual([
      'packages/control/src/a.test.ts',
      'packages/api/src/b.test.ts',
    ]);
  });

  test('of a tutorial selects the lab test that runs its commands', () => {
    const test = `${e2e}/manual/getting-started.lab.test.ts`;
    expect(selectedBy('docs/start/getting-started.md')).toContain(test);
    expect(selectedBy('docs/internals/agent.md')).not.toContain(test);
    expect(selectedBy('README.md')).toContain(`${e2e}/setup/production.lab.test.ts`);
  });
});
