import { renderLine } from './report.ts';
import { exitStatusOf, renderTable } from './row.ts';

const plain = { what: 'drain', measured: '3 s', floor: null, ratio: null };
const passed = { ...plain, hasFailed: false };
const failed = { ...plain, hasFailed: true };

test('only a failed row is marked, in its line and in the table', () => {
  const rows = [plain, passed, failed];
  expect(rows.map(renderLine)).toEqual(['drain: 3 s', 'drain: 3 s', 'drain: FAILED: 3 s']);
  const lines = renderTable(rows).split('\n').slice(2);
  expect(lines.map((line) => line.includes('FAILED'))).toEqual([false, false, true]);
});

test('one failed row makes the exit status 1', () => {
  expect(exitStatusOf([plain, passed])).toBe(0);
  expect(exitStatusOf([plain, failed, passed])).toBe(1);
});
