import type { Checkout } from './checkout.ts';
import { entryCovers, type Feature, featuresOf, tablePathOf } from './feature-table.ts';
import { isTestCode, withUsers } from './helper-users.ts';

/** True for the files that scripts/test can run. Other commands run the tests of built packages. */
export const isTest = (file: string): boolean =>
  /^packages\/.*\/src\/.*(?<!\.release)\.test\.ts$/.test(file);

export function testsOfFeature(
  feature: Feature,
  features: readonly Feature[],
  { files }: Checkout,
): string[] {
  const isOwn = (file: string) =>
    feature.sources.some((entry) => entryCovers(entry, file)) &&
    featuresOf(file, features).includes(feature);
  return files
    .filter(isTest)
    .filter((file) => isOwn(file) || feature.tests.some((entry) => entryCovers(entry, file)));
}

/** Returns the packages whose tests call the code of a product file, whatever its feature. */
function packagesThatTest(file: string): string[] {
  const [name = ''] = tablePathOf(file).split('/');
  if (name === '.') return [];
  if (name === 'control') return [name, 'api'];
  if (file.startsWith('packages/musterctl/') && name !== 'web') return [name, 'cli'];
  return [name];
}

export interface Selection {
  readonly features: readonly Feature[];
  readonly tests: readonly string[];
}

/** docs/internals/testing.md has the rules, under "After a change". */
export function selectTests(
  changed: readonly string[],
  features: readonly Feature[],
  checkout: Checkout,
): Selection {
  const isTool = (file: string) => /^packages\/dev\/(?!e2e\/)/.test(file) && !isTest(file);
  const isPage = (file: string) =>
    file === 'README.md' || (file.startsWith('docs/') && !file.endsWith('/README.md'));
  const sources = changed.filter((file) => !isTestCode(file) || isTool(file));
  const touched = new Set(sources.flatMap((file) => featuresOf(file, features)));
  const packages = sources.filter((file) => !file.includes('/e2e/')).flatMap(packagesThatTest);
  const helpers = changed.filter((file) => isTestCode(file) || isPage(file));
  const selected = new Set([
    ...[...touched].flatMap((feature) => testsOfFeature(feature, features, checkout)),
    ...checkout.files.filter((file) => packages.some((name) => entryCovers(name, file))),
    ...withUsers(helpers, checkout),
  ]);
  return {
    features: features.filter((feature) => touched.has(feature)),
    tests: checkout.files.filter((file) => isTest(file) && selected.has(file)),
  };
}
