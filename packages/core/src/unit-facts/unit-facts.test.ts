import { unitFactsOf, clearUnitFactsCache, unitFactsIn } from './unit-facts.ts';

test.each(['[Service]\nMemoryMax=1G\n', '[X-Fleet]\nMemoryReservation=%iG\n'])(
  'an instance reserves the same whichever was read before it: %j',
  (text) => {
    const alone = unitFactsOf('a@2.service', text).needs;
    expect(alone).toHaveLength(1);
    const view = { files: new Map([['hash', text]]) };
    expect(unitFactsIn(view, 'a@1.service', 'hash').needs).toHaveLength(1);
    expect(unitFactsIn(view, 'a@2.service', 'hash').needs).toEqual(alone);
  },
);

test('units that share a file get the facts for their own names', () => {
  const text = '[Unit]\nAfter=db@%i.service log.service\n[Service]\nLoadCredential=key-%i\n';
  const view = { files: new Map([['hash', text]]) };
  const read = (name: string) => {
    const { order, credentials, isOneshot } = unitFactsIn(view, name, 'hash');
    return [order.after, credentials.map((each) => each.name), isOneshot];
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
  expect(unitFactsOf(name, text).endsWhenDone).toBe(expected);
});

test.each([undefined, null, '[X-Fleet\nGlobal=true\nSticky=yes\nMemoryReservation=1G\n'])(
  'a file that is missing or does not parse counts as empty: %j',
  (text) => {
    const { isGlobal, isSticky, needs, endsWhenDone } = unitFactsOf('a.service', text);
    expect([isGlobal, isSticky, needs, endsWhenDone]).toEqual([false, false, [], false]);
  },
);

test('a stored file is parsed once, also if it was missing at first', () => {
  const view = { files: new Map<string, string>() };
  const read = () => unitFactsIn(view, 'a.service', 'hash').requirements;
  expect(read().isGlobal).toBe(false);
  view.files.set('hash', '[X-Fleet]\nGlobal=true\n');
  const first = read();
  expect(first.isGlobal).toBe(true);
  expect(read()).toBe(first);
  clearUnitFactsCache(view);
  expect(read()).not.toBe(first);
  expect(read()).toEqual(first);
});

test('the name of a Quadlet file orders a rollout like the name of its unit', () => {
  const text = '[Unit]\nAfter=migrate.container\nBefore=front.pod\n[Container]\nImage=a\n';
  expect(unitFactsOf('web.service', text).order).toMatchObject({
    after: ['migrate.service'],
    before: ['front-pod.service'],
  });
});
