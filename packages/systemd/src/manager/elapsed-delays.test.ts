import { readFirstDelay } from './elapsed-delays.ts';

test.each([
  ['OnActiveSec=1s\nOnCalendar=daily\nUnit=a.service', 1000, 'OnCalendar=daily\n'],
  ['OnActiveSec=0\nOnActiveSec=1min\nOnUnitActiveSec=10h', 60_000, 'OnUnitActiveSec=10h\n'],
  ['OnBootSec=1h\nOnActiveSec=2\nOnCalendar=daily', 2000, 'OnBootSec=1h\nOnCalendar=daily\n'],
])('%j keeps its other times once the delay has elapsed', (lines, delayMs, kept) => {
  const laterTimes = `OnActiveSec=\n${kept}`;
  expect(readFirstDelay(`[Timer]\n${lines}\n`)).toEqual({ delayMs, laterTimes });
});

test.each([
  'OnActiveSec=1s\nOnUnitInactiveSec=30s',
  'OnActiveSec=1h',
  'OnBootSec=1s\nOnUnitActiveSec=1d',
])('%j is left as it is', (lines) => {
  expect(readFirstDelay(`[Timer]\n${lines}\n`)).toBeNull();
});
