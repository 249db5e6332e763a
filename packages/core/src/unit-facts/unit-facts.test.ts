import { factsOf, forgetFacts } from './unit-facts.ts';

beforeEach(forgetFacts);

test.each(['[Service]\nMemoryMax=1G\n', '[X-Fleet]\nMemoryReservation=%iG\n'])(
  'an instance reserves the same whichever was read before it: %j',
  (text) => {
    const alone = factsOf('a@2.service', text).needs;
    expect(alone).toHaveLength(1);
    forgetFacts();
    expect(factsOf('a@1.service', text).needs).toHaveLength(1);
    expect(factsOf('a@2.service', text).needs).toEqual(alone);
  },
);

test('units that share a file get the facts for their own names', () => {
  const text = '[Unit]\nAfter=db@%i.service log.service\n[Service]\nLoadCredential=key-%i\n';
  const read = (name: string) => {
    const { after, credentials, isOneshot } = factsOf(name, text);
    return [after, credentials.map((each) => each.name), isOneshot];
  };
  expect(read('a@1.service')).toEqual([['db@1.service', 'log.service'], ['key-1'], true]);
  expect(read('a@2.service')).toEqual([['db@2.service', 'log.service'], ['key-2'], true]);
});

test.each<[name: string, text: string, endsWhenDone: boolean]>([
  ['a.service', '[Service]\nExecStart=/bin/a\n', false],
  ['a.service', '[Service]\nType=oneshot\nExecStart=/bin/a\n', true],
  ['a.service', '[Service]\nType=oneshot\nRemainAfterExit=yes\n', false],
  ['a.timer', '[Timer]\nOnActiveSec=1\n', false],
  ['a.timer', '[Timer]\nOnActiveSec=1\nRemainAfterElapse=no\n', true],
])('whether %s may end: %j', (name, text, expected) => {
  expect(factsOf(name, text).endsWhenDone).toBe(expected);
});

test.each([undefined, null, '[X-Fleet\nGlobal=true\nSticky=yes\nMemoryReservation=1G\n'])(
  'a file that is missing or does not parse counts as empty: %j',
  (text) => {
    const { isGlobal, isSticky, needs, endsWhenDone } = factsOf('a.service', text);
    expect([isGlobal, isSticky, needs, endsWhenDone]).toEqual([false, false, [], false]);
  },
);

test('a file is parsed once, until the cache is full', () => {
  const text = '[X-Fleet]\nGlobal=true\n';
  const first = factsOf('a.service', text).requirements;
  expect(factsOf('a.service', text).requirements).toBe(first);
  const large = '#'.repeat(1024 * 1024);
  for (let i = 0; i < 33; i += 1) expect(factsOf('b.service', `${large}${i}`).isGlobal).toBe(false);
  expect(factsOf('a.service', text).requirements).not.toBe(first);
  expect(factsOf('a.service', text).requirements).toEqual(first);
});
