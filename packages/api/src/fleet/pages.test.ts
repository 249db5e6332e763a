import * as fc from 'fast-check';
import { VirtualClock } from '../../../core/src/testing/virtual-clock.ts';
import { FleetError } from '../http/errors.ts';
import { FleetPagingCache } from './listing-cache.ts';
import { decodePageToken, encodePageToken } from './page-token.ts';
import type { PageToken } from './page-token.ts';
import { selectPage } from './pages.ts';
import type { FleetListRow } from './rows.ts';

const rowsOf = (names: Iterable<string>): FleetListRow[] =>
  [...names].sort().map((id) => ({ key: { name: id, machine: '' }, render: () => ({ id }) }));
const namesOf = (rows: readonly FleetListRow[]): string[] => rows.map((row) => row.key.name);
const listing = 'ab'.repeat(8);
const after = (name: string, at = ''): PageToken => ({
  limit: 2,
  page: 2,
  continued: { listing, revision: 7, after: { name, machine: at } },
});

describe('tokens', () => {
  test.each<[number, number, string]>([
    [100, 1, 'ZAABAA=='],
    [100, 2, 'ZAACAA=='],
    [65_535, 62, '__8-AA=='],
    [2, 100_000, 'AgD__w=='],
  ])('%d a page, page %d: %s, as in fleet', (limit, page, text) => {
    expect(encodePageToken({ limit, page, continued: null })).toBe(text);
    expect(decodePageToken([text], limit)).toEqual({
      limit,
      page: Math.min(page, 65_535),
      continued: null,
    });
  });

  test.each<[string[], string]>([
    [['a', 'b'], 'too many values for page token'],
    [[''], 'EOF'],
    [['ZAAB'], 'unexpected EOF'],
    [['ZAABAA'], 'illegal base64 data at input byte 6'],
    [['ZA+BAA=='], 'illegal base64 data at input byte 2'],
    [['Z'], 'illegal base64 data at input byte 1'],
    [['ZAABAA==='], 'illegal base64 data at input byte 6'],
    [['AgABAA=='], 'token limit must be 100'],
    [['ZAAAAA=='], 'token page must be greater than zero'],
    [[`ZAACA${'_'.repeat(23)}`], 'token of another server'],
  ])('%j is refused: %s', (values, why) => {
    const refusal = expect.objectContaining({ status: 400, message: why });
    expect(() => decodePageToken(values, 100)).toThrow(refusal);
  });

  test('property: an encoded token can be decoded, and fleet could read its part', async () => {
    const name = fc.stringMatching(/^[0-9a-zA-Z:_.\\@-]{1,40}$/);
    const id = fc.stringMatching(/^[0-9a-f]{32}$/);
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 65_535 }),
        fc.integer({ min: 1, max: 65_535 }),
        fc.record({ name, machine: fc.oneof(fc.constant(''), id) }),
        fc.maxSafeNat(),
        (limit, page, key, revision) => {
          const token = { limit, page, continued: { listing, revision, after: key } };
          const text = encodePageToken(token);
          expect(decodePageToken([text], limit)).toEqual(token);
          expect(text).toMatch(/^[A-Za-z0-9_-]+=*$/);
          const bytes = Buffer.from(text, 'base64');
          expect([bytes.readUInt16LE(0), bytes.readUInt16LE(2)]).toEqual([limit, page]);
        },
      ),
    );
  });

  test('property: any text is either decoded or refused', async () => {
    const text = fc.oneof(fc.string(), fc.base64String(), fc.uint8Array().map(urlSafe));
    await fc.assert(
      fc.property(text, fc.integer({ min: 1, max: 3 }), (value, limit) => {
        try {
          selectPage(rowsOf(['a', 'b', 'c']), decodePageToken([value], limit), limit);
        } catch (error) {
          if (!(error instanceof FleetError) || error.status !== 400) throw error;
        }
      }),
      { numRuns: 1000 },
    );
  });
});

describe('a page', () => {
  const rows = rowsOf(['a', 'b', 'c', 'd', 'e']);
  test.each<[string, PageToken | null, string, string | null]>([
    ['the first', null, 'ab', 'b'],
    ['the second, with a token of fleet', { limit: 2, page: 2, continued: null }, 'cd', 'd'],
    ['the last, with a token of fleet', { limit: 2, page: 3, continued: null }, 'e', null],
    ['beyond the last, with a token of fleet', { limit: 2, page: 9, continued: null }, '', null],
    ['after an existing item', after('b'), 'cd', 'd'],
    ['after an item that does not exist any more', after('bb'), 'cd', 'd'],
    ['after everything', after('z'), '', null],
    ['which ends with the last item', after('c'), 'de', null],
  ])('%s', (_what, token, names, next) => {
    const page = selectPage(rows, token, 2);
    expect([namesOf(page.rows).join(''), page.next?.name ?? null]).toEqual([names, next]);
  });
});

/**
 * What happens between two pages: units are added or removed, and the cached listing may be lost.
 */
const step = fc.record({
  add: fc.array(fc.integer({ min: 0, max: 60 }), { maxLength: 4 }),
  remove: fc.array(fc.integer({ min: 0, max: 60 }), { maxLength: 4 }),
  isLost: fc.boolean(),
});
const nameOf = (n: number): string => `u${n}.service`;

test('property: items that exist the whole time are listed exactly once and in order', async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.integer({ min: 0, max: 60 }), { maxLength: 50 }),
      fc.integer({ min: 1, max: 7 }),
      fc.array(step, { minLength: 1, maxLength: 10 }),
      (first, limit, steps) => {
        const present = new Set(first.map(nameOf));
        const throughout = new Set(present);
        const ever = new Set(present);
        let rows = rowsOf(present);
        let token: PageToken | null = null;
        const seen: string[] = [];
        for (let i = 0; ; i += 1) {
          const page = selectPage(rows, token, limit);
          seen.push(...namesOf(page.rows));
          if (page.next === null) break;
          expect(i).toBeLessThan(500);
          expect(page.rows).toHaveLength(limit);
          const written = encodePageToken({
            limit,
            page: i + 2,
            continued: { listing, revision: i, after: page.next },
          });
          token = decodePageToken([written], limit);
          const { add, remove, isLost } = steps[i % steps.length] ?? { add: [], remove: [] };
          for (const name of remove.map(nameOf)) {
            present.delete(name);
            throughout.delete(name);
          }
          for (const name of add.map(nameOf)) {
            present.add(name);
            ever.add(name);
          }
          if (isLost === true) rows = rowsOf(present);
        }
        expect(seen).toEqual([...new Set(seen)].sort());
        expect(seen.filter((name) => throughout.has(name))).toEqual([...throughout].sort());
        expect(seen.filter((name) => !ever.has(name))).toEqual([]);
      },
    ),
    { numRuns: 500 },
  );
});

describe('cached listings', () => {
  const nothing = { what: 'units', revision: 7, rows: [] };
  const clock = new VirtualClock();
  const over = new AbortController();
  afterAll(() => over.abort());
  const listings = (): FleetPagingCache => new FleetPagingCache({ clock, signal: over.signal });

  test('are found by id and kind until they are removed', () => {
    const cache = listings();
    const units = { what: 'units', revision: 7, rows: rowsOf(['a']) };
    const id = cache.add(units);
    expect(cache.find(id, 'units')).toBe(units);
    expect(cache.find(id, 'states')).toBeNull();
    expect(cache.find('00'.repeat(8), 'units')).toBeNull();
    cache.remove(id);
    expect(cache.find(id, 'units')).toBeNull();
  });

  test('share the rows of the same revision', () => {
    const cache = listings();
    const units = { what: 'units', revision: 7, rows: rowsOf(['a']) };
    cache.add(units);
    expect(cache.findAt('units', 7)).toBe(units);
    expect(cache.findAt('units', 8)).toBeNull();
    expect(cache.findAt('states', 7)).toBeNull();
  });

  test('are at most 16: the least recently used one is removed', () => {
    const cache = listings();
    const ids = Array.from({ length: 16 }, () => cache.add(nothing));
    cache.find(ids[0] ?? '', 'units');
    cache.add(nothing);
    expect(cache.size).toBe(16);
    expect(ids.map((id) => cache.find(id, 'units') !== null)).toEqual(ids.map((_id, i) => i !== 1));
  });

  test('expire a minute after their last use, and are freed within another minute', async () => {
    const cache = listings();
    const id = cache.add(nothing);
    await clock.advance(59_000);
    expect(cache.find(id, 'units')).not.toBeNull();
    await clock.advance(59_999);
    expect(cache.find(id, 'units')).not.toBeNull();
    await clock.advance(60_000);
    expect(cache.find(id, 'units')).toBeNull();
    await clock.advance(60_000);
    expect(cache.size).toBe(0);
    cache.add(nothing);
    await clock.advance(120_000);
    expect(cache.size).toBe(0);
  });
});

function urlSafe(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64').replaceAll('+', '-').replaceAll('/', '_');
}
