import { pathInSnapshot } from './snapshot-path.ts';

const db = '/var/lib/private/db';

test.each(['a/b', './a/b/', '/var/lib/db/a/b', `${db}/a/b`])('%s is found', (path) => {
  expect(pathInSnapshot([db], path)).toBe(`${db}/a/b`);
});

test.each(['a', '/var/lib/db2/a', '/var/lib/db/..'])('%s is in neither directory', (path) => {
  expect(() => pathInSnapshot([db, '/var/lib/web'], path)).toThrow('/var/lib/db or /var/lib/web');
});
