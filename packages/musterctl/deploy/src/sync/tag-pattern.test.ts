import { highestMatchingTag } from './tag-pattern.ts';

test.each([
  ['v*', 'v1.9.0 v1.10.0 v1.2.11', 'v1.10.0'],
  ['v*', 'v1.2.1 v1.2 v1', 'v1.2.1'],
  ['v*', 'v1.0.0 v2.0.0-rc1 vendor-import old/v9', 'v1.0.0'],
  ['v1.*', 'v1.4.2 v2.0.0 v10.1 v199', 'v1.4.2'],
  ['v*-rc.*', 'v2.0-rc.30 v2.0.1-rc.10 v2.0.1-rc.9 v3.0', 'v2.0.1-rc.10'],
  ['web/*+*', 'web/1.0+12 web/1.0+3 api/2.0+1', 'web/1.0+12'],
  ['*-*-*', '2026-12-31 2027-01-02', '2027-01-02'],
  ['v*', 'latest', undefined],
])('%s of "%s" is %s', (pattern, tags, highest) => {
  expect(highestMatchingTag(tags.split(' '), pattern)).toBe(highest);
  expect(highestMatchingTag(tags.split(' ').reverse(), pattern)).toBe(highest);
});
