import { featuresOfUnitFile } from './option-versions.ts';
import { unitFactsOf } from './unit-facts.ts';

test.each([
  ['--token-file=${CREDENTIALS_DIRECTORY}/token', ['syncTokens']],
  ['--path=units', []],
])('a sync with %s needs the features %j', (flag, features) => {
  const text = `[Service]\nExecStart=musterctl sync --prune ${flag} -- https://git.example/shop\n`;
  const found = featuresOfUnitFile(unitFactsOf('sync-shop.service', text), text);
  expect(found.map(({ feature }) => feature)).toEqual(features);
});
