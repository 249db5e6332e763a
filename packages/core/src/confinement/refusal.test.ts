import { confinementLineRefusal } from './refusal.ts';

test.each([
  ['ExecStart', '+/bin/db --password=sesame', '+/bin/db ...'],
  ['SetCredential', 'key:sesame', 'key:...'],
  ['BindPaths', '/a /b', '/a /b'],
])('the refusal of %s=%s shows %s', (name, value, shown) => {
  const option = { section: 'Service', name, value, line: 2 };
  const { message } = confinementLineRefusal('a.service', option, ['confined-syntax', 'is wrong']);
  expect(message).toBe(`${name}=${shown} is wrong`);
});
