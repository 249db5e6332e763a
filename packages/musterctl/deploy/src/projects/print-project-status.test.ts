import { stateText } from './print-project-status.ts';

test.each<[Record<string, number>, string]>([
  [{ idle: 1 }, 'loaded, not running'],
  [{ idle: 2 }, '2 loaded, not running'],
  [{ up: 2, idle: 1 }, '2/3 healthy, 1 stopped'],
  [{ failed: 1 }, '0/1 healthy, 1 failed'],
])('the row for %j says "%s"', (conditions, text) => {
  const group = { name: 'job@.service', conditions, isHealthy: true, machines: [], since: null };
  expect(stateText(group, undefined, 0)).toBe(text);
});
