import { TransferProgress } from './transfer-progress.ts';

const mebibyte = 1024 ** 2;

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

/** Reports once a second. A buffer takes 4M at once, and then 1M travels each second. */
function transfer(seconds: number, size: (bytes: number) => object, isLive = true) {
  const shown: (string | null)[] = [];
  const logged: string[] = [];
  const report = new TransferProgress({
    isLive,
    progress: (line) => void shown.push(line),
    printError: (line) => void logged.push(line),
  }).startTransfer('Sending app');
  for (let second = 1; second <= seconds; second += 1) {
    jest.advanceTimersByTime(1000);
    const bytes = (4 + second) * mebibyte;
    report({ bytes, ...size(bytes) });
  }
  return { shown, logged };
}

test('the time that is left ignores what buffers took at the start', () => {
  expect(transfer(2, () => ({ total: 50 * mebibyte })).shown).toEqual([
    'Sending app (5M of 50M)',
    'Sending app (6M of 50M, 44 s left)',
  ]);
});

test('the size of a compressed stream is estimated', () => {
  const { shown } = transfer(2, (bytes) => ({ fraction: bytes / (606 * mebibyte) }));
  expect(shown.at(-1)).toBe('Sending app (6M of about 606M, 10 min left)');
});

test.each([{}, { fraction: 0 }, { total: 1 }])('%j gives no size to show', (size) => {
  expect(transfer(2, () => size).shown.at(-1)).toBe('Sending app (6M)');
});

test('without a terminal, only a long transfer prints lines', () => {
  expect(transfer(9, () => ({}), false).logged).toEqual([]);
  expect(transfer(25, () => ({ total: 50 * mebibyte }), false).logged).toEqual([
    'Sending app (14M of 50M, 36 s left)',
    'Sending app (24M of 50M, 26 s left)',
  ]);
});
