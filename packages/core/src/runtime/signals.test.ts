import { getEventListeners } from 'node:events';
import { abortable, linkSignals, untilAborted } from './signals.ts';

const setUp = () => [new AbortController(), new AbortController()] as const;
const listenersOf = (of: readonly AbortController[]): number[] =>
  of.map(({ signal }) => getEventListeners(signal, 'abort').length);

test.each([0, 1] as const)('it aborts with source %i, and leaves no listeners', (which) => {
  const sources = setUp();
  const { signal } = linkSignals(sources.map((source) => source.signal));
  expect([signal.aborted, ...listenersOf(sources)]).toEqual([false, 1, 1]);
  sources[which].abort();
  expect([signal.aborted, ...listenersOf(sources)]).toEqual([true, 0, 0]);
});

test('it is aborted from the beginning if a source is', () => {
  const sources = setUp();
  sources[1].abort();
  const { signal } = linkSignals(sources.map((source) => source.signal));
  expect([signal.aborted, ...listenersOf(sources)]).toEqual([true, 0, 0]);
});

test('unlink removes all listeners without aborting the signal', () => {
  const sources = setUp();
  const { signal, unlink } = linkSignals(sources.map((source) => source.signal));
  unlink();
  sources[0].abort();
  expect([signal.aborted, ...listenersOf(sources)]).toEqual([false, 0, 0]);
});

test('the linked signal has the reason of its source, and undefined sources are ignored', () => {
  const source = new AbortController();
  const { signal } = linkSignals([undefined, source.signal]);
  source.abort('shutdown');
  expect(signal.reason).toBe('shutdown');
});

test('untilAborted resolves when the signal aborts, or has aborted before the call', async () => {
  const source = new AbortController();
  const aborted = untilAborted(source.signal).then(() => source.signal.aborted);
  setImmediate(() => source.abort());
  expect(await aborted).toBe(true);
  await untilAborted(source.signal);
});

test('abortable passes on the result or the failure, and leaves no listener', async () => {
  const source = new AbortController();
  expect(await abortable(Promise.resolve('done'), source.signal)).toBe('done');
  const failed = abortable(Promise.reject(new Error('failed')), source.signal);
  await expect(failed).rejects.toThrow('failed');
  expect(listenersOf([source])).toEqual([0]);
});

test('abortable rejects with the reason of the signal, also of one that has aborted', async () => {
  const source = new AbortController();
  const pending = abortable(new Promise(() => undefined), source.signal);
  source.abort('shutdown');
  await expect(pending).rejects.toBe('shutdown');
  await expect(abortable(Promise.resolve('done'), source.signal)).rejects.toBe('shutdown');
});
