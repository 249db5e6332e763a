// main.ts changed BASE | feature NAME | features: prints the selected test files, or the names of all
// features, one a line. scripts/test runs it in the root of the repository.
import { changedFiles, openCheckout } from './checkout.ts';
import { parseFeatures, tablePage } from './feature-table.ts';
import { selectTests, testsOfFeature } from './select-tests.ts';

function answer(question: string | undefined, argument: string): readonly string[] {
  const checkout = openCheckout('.');
  const features = parseFeatures(checkout.read(tablePage));
  const names = features.map(({ name }) => name);
  if (question === 'features') return names;
  if (question === 'feature') {
    const feature = features.find(({ name }) => name === argument);
    if (!feature) throw new Error(`there is no feature '${argument}'; use ${names.join(', ')}`);
    return testsOfFeature(feature, features, checkout);
  }
  const selection = selectTests(changedFiles(argument), features, checkout);
  const touched = selection.features.map(({ name }) => name).join(', ');
  if (touched !== '') process.stderr.write(`test: the change touches ${touched}\n`);
  return selection.tests;
}

try {
  const [question, argument = ''] = process.argv.slice(2);
  for (const line of answer(question, argument)) process.stdout.write(`${line}\n`);
} catch (error) {
  process.stderr.write(`test: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
