import type { Checkout } from './checkout.ts';
import { entryCovers, type Feature, tablePathOf } from './feature-table.ts';
import { isTestCode } from './helper-users.ts';
import { isTest, testsOfFeature } from './select-tests.ts';

/** Returns the packages, and the folders of packages, that the table would have to name. */
function foldersWithoutRow(features: readonly Feature[], { files }: Checkout): string[] {
  const sources = features.flatMap((feature) => feature.sources);
  const tests = features.flatMap((feature) => feature.tests);
  const missing = files.flatMap((file) => {
    if (/^units\/[^/]+\//.test(file)) {
      const example = `./${file.split('/', 2).join('/')}`;
      return sources.includes(example) ? [] : [example];
    }
    if (!/^packages\/.*\/src\//.test(file) || file.includes('/templates/')) return [];
    const [name = '', folder, ...rest] = tablePathOf(file).split('/');
    const path = `${name}/${folder}`;
    if (name === 'e2e')
      return tests.some((entry) => `${entry}/`.startsWith(`${path}/`)) ? [] : [path];
    if (!sources.includes(name)) return [name];
    // Otherwise a new folder would belong to the package's row without anyone having decided that.
    const isDivided = sources.some((entry) => entry.startsWith(`${name}/`));
    const needsRow = isDivided && rest.length > 0 && !isTestCode(file);
    return needsRow && !sources.includes(path) ? [path] : [];
  });
  return [...new Set(missing)];
}

/** Returns a sentence for each difference between the table of features and the files. */
export function findTableMistakes(features: readonly Feature[], checkout: Checkout): string[] {
  const allTests = checkout.files.filter(isTest);
  const unknown = (entries: readonly string[], files: readonly string[]) =>
    entries.filter((entry) => !files.some((file) => entryCovers(entry, file)));
  const testsOfRows = features.map((feature) => testsOfFeature(feature, features, checkout));
  const covered = new Set(testsOfRows.flat());
  return [
    ...features.flatMap(({ name, sources, tests }, row) => [
      ...(features.findIndex((other) => other.name === name) < row ? [`${name} has two rows`] : []),
      ...(testsOfRows[row]?.length === 0 ? [`${name} has no tests`] : []),
      ...unknown(sources, checkout.files).map((entry) => `${name}: ${entry} does not exist`),
      ...unknown(tests, allTests).map((entry) => `${name}: there is no test ${entry}`),
    ]),
    ...foldersWithoutRow(features, checkout).map((folder) => `${folder} is in no row`),
    ...allTests.filter((file) => !covered.has(file)).map((file) => `no feature runs ${file}`),
  ];
}
