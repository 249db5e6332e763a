import { PassPacer } from './pass-pacer.ts';

test('only the time of work causes a rest', () => {
  const pace = new PassPacer();
  pace.waited(90);
  expect(pace.restMs(100)).toBe(40);
  pace.begin();
  expect(pace.restMs(100)).toBe(200);
});
