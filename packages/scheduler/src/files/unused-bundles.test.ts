import type { Bundle } from '@muster/core/model/bundle';
import { UnusedBundleTracker } from './unused-bundles.ts';

const hour = 3_600_000;

function scene() {
  const unused = new UnusedBundleTracker();
  const bundles = new Map<string, Bundle>();
  const files = new Map<string, string>();
  let revision = 0;
  const write = (letter: string, isSafe = true): void => {
    const digest = letter.repeat(64);
    revision += 1;
    bundles.set(digest, {
      digest,
      bytes: 1,
      files: 1,
      downloads: [],
      isSafe,
      modRevision: revision,
    });
  };
  const name = (letter: string): void => {
    write(letter);
    files.set(letter, `[X-Files]\nTree=sha256:${letter.repeat(64)}:/a\n`);
  };
  const dueAt = (hours: number): string[] =>
    [...unused.due({ bundles, files, revision }, hours * hour)].map(([id, at]) => `${id[0]}@${at}`);
  return { files, write, name, dueAt };
}

test('a record goes an hour after the last text that names it', () => {
  const { files, name, dueAt } = scene();
  name('a');
  expect([dueAt(0), dueAt(100)]).toEqual([[], []]);
  files.clear();
  expect([dueAt(101), dueAt(101.9)]).toEqual([[], []]);
  name('b');
  expect(dueAt(102)).toEqual(['a@1']);
});

test('the hour begins again when the record is written', () => {
  const { write, dueAt } = scene();
  write('a');
  dueAt(0);
  write('a');
  expect([dueAt(30), dueAt(30.9), dueAt(31)]).toEqual([[], [], ['a@2']]);
});

test('a bundle waits a day for its second copy', () => {
  const { write, dueAt } = scene();
  write('a', false);
  expect([dueAt(0), dueAt(23), dueAt(24)]).toEqual([[], [], ['a@1']]);
});

test('the first bundle of an upload stays while others arrive, but only for a day', () => {
  const { write, dueAt } = scene();
  write('a');
  for (let hours = 0; hours < 24; hours += 0.5) {
    expect(dueAt(hours)).toEqual([]);
    write('b');
  }
  expect(dueAt(24)).toEqual(['a@1']);
});
