import { LoginLinks } from './links.ts';

test('a link works once and for five minutes; its token stays', () => {
  let now = 0;
  const links = new LoginLinks(() => now);
  const [early, late] = [links.create(), links.create()];
  now = 299_999;
  const token = links.exchange(early) ?? '';
  expect(Buffer.from(token, 'base64url')).toHaveLength(32);
  expect(links.exchange(early)).toBeNull();
  expect(links.admits(`Bearer ${late}`)).toBe(false);
  now = 300_000;
  expect(links.exchange(late)).toBeNull();
  expect(links.admits(`Bearer ${token}`)).toBe(true);
});
