import type { UnitInspector, JournalQuery } from '@muster/core/interfaces/inspector';
import { openInspector } from './inspector.ts';
import { noJournalReason, startJournal } from '../testing/journal.ts';
import type { TestJournal } from '../testing/journal.ts';

const reason = noJournalReason();
const unit = 'a.service';

let journal: TestJournal;
let inspector: UnitInspector;

function ask(query: Partial<JournalQuery>, signal = new AbortController().signal) {
  const whole = { lines: null, follow: false, since: null, output: 'cat', ...query };
  return inspector.journal(unit, whole, signal);
}

async function read(query: Partial<JournalQuery>): Promise<string[]> {
  const pieces: Uint8Array[] = [];
  for await (const piece of ask(query)) pieces.push(piece);
  return Buffer.concat(pieces).toString().split('\n').slice(0, -1);
}

/** Follows the journal: after `before` lines it logs `more`, and ends with the next line. */
async function follow(
  query: Partial<JournalQuery>,
  { before, more }: { before: number; more: readonly string[] },
): Promise<string[]> {
  const enough = new AbortController();
  const late = setTimeout(() => enough.abort(), 10_000);
  let text = '';
  let hasLogged = false;
  for await (const piece of ask({ ...query, follow: true }, enough.signal)) {
    text += Buffer.from(piece).toString();
    const count = text.split('\n').length - 1;
    if (count > before) enough.abort();
    else if (count === before && !hasLogged) {
      hasLogged = true;
      await journal.log(unit, more);
    }
  }
  clearTimeout(late);
  return text.split('\n').slice(0, -1);
}

function suite(): void {
  beforeAll(async () => {
    journal = await startJournal();
    inspector = openInspector({ manager: 'system', env: { PATH: journal.path } });
    await journal.log(unit, ['hit 1', 'other 1', 'hit 2', 'hit 3', 'hit 4', 'other 2', 'other 3']);
    await journal.log('b.service', ['hit of another unit']);
  }, 20_000);
  afterAll(() => journal.stop());

  test('the last matches come in the order in which they were logged', async () => {
    expect(await read({ grep: 'hit', lines: 3 })).toEqual(['hit 2', 'hit 3', 'hit 4']);
    expect(await read({ grep: 'hit', lines: 9 })).toEqual(['hit 1', 'hit 2', 'hit 3', 'hit 4']);
    expect(await read({ grep: 'hit', lines: 2, since: '-1h', until: 'tomorrow' })).toEqual([
      'hit 3',
      'hit 4',
    ]);
    expect(await read({ grep: 'hit' })).toEqual(['hit 1', 'hit 2', 'hit 3', 'hit 4']);
    expect(await read({ grep: 'hit', lines: 0 })).toEqual([]);
  });

  test.each([{ lines: null }, { lines: 3 }])(
    'a pattern without a match returns nothing, with %j',
    async (query) => {
      expect(await read({ ...query, grep: 'nowhere' })).toEqual([]);
    },
  );

  test('following a journal returns the last matches, and then new ones', async () => {
    await journal.log(unit, ['late 1', 'late 2', 'late 3', 'other 4', 'other 5']);
    const more = ['other 6', 'late 4'];
    expect(await follow({ grep: 'late', lines: 2 }, { before: 2, more })).toEqual([
      'late 2',
      'late 3',
      'late 4',
    ]);
    const first = { before: 0, more: ['seldom 1'] };
    expect(await follow({ grep: 'seldom', lines: 2 }, first)).toEqual(['seldom 1']);
  });

  test('a part of a merged journal has the last lines of a span, and goes on at a cursor', async () => {
    await journal.log('c.service', ['part 1', 'part 2', 'part 3']);
    await journal.log(unit, ['part 4']);
    const forMerge = { moreUnits: ['c.service'], cursor: null };
    const [third = ''] = await read({ forMerge, lines: 2, output: 'json' });
    const { __CURSOR: cursor, __REALTIME_TIMESTAMP: at } = JSON.parse(third);
    const time = `@${(Number(at) / 1e6).toFixed(6)}`;
    expect(await read({ forMerge, lines: 2, since: '-1h' })).toEqual(['part 3', 'part 4']);
    expect(await read({ forMerge, lines: 9, since: time })).toEqual(['part 3', 'part 4']);
    expect(await read({ forMerge, lines: 2, until: time })).toEqual(['part 2', 'part 3']);
    expect(await read({ forMerge, lines: 2, since: '-1h', until: time })).toEqual([
      'part 2',
      'part 3',
    ]);
    expect(await read({ forMerge, lines: 2, since: '+1h' })).toEqual([]);
    expect(await read({ forMerge, lines: 2, until: '-1h' })).toEqual([]);
    expect(await read({ forMerge, lines: 0, since: '-1h' })).toEqual([]);
    expect(await read({ forMerge, lines: 2, grep: '--version' })).toEqual([]);
    const resumed = { forMerge: { ...forMerge, cursor }, grep: 'part' };
    expect(await follow(resumed, { before: 2, more: ['part 5'] })).toEqual([
      'part 3',
      'part 4',
      'part 5',
    ]);
  }, 60_000);

  test.each<[string, Partial<JournalQuery>, string]>([
    ['a pattern', { grep: '[' }, 'journalctl: Bad pattern "[": missing terminating ]'],
    ['a time', { since: 'whenever' }, 'journalctl: Failed to parse timestamp: whenever'],
    ['a span', { since: 'tomorrow', until: 'yesterday' }, 'journalctl: --since= must be before'],
    ['a format', { output: 'poem' }, "journalctl: Unknown output format 'poem'"],
  ])('%s that journalctl refuses is an InvalidInputError', async (_, query, message) => {
    for (const more of [{}, { lines: 3 }, { follow: true }, { follow: true, lines: 3 }]) {
      const first = ask({ ...query, ...more })
        [Symbol.asyncIterator]()
        .next();
      await expect(first).rejects.toMatchObject({
        code: 'invalid-input',
        message: expect.stringContaining(message),
      });
    }
  });
}

if (reason === null)
  describe('the journal of a unit, from a real journald', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`the journal of a unit: left out, because ${reason}`, () => undefined);
