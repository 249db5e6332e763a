import { parseUnitFile } from '@muster/core/unit-file/parser';
import { derivedServiceName, deriveService } from './service-copy.ts';

function linesOfCopy(unit: string, ...lines: string[]): string[] {
  const file = parseUnitFile(`[Unit]\nRequires=db.service\n[Service]\n${lines.join('\n')}\n`);
  const { options } = deriveService({ unit, file, user: 'web', slice: '' }, []);
  return options.map(({ name, value }) => `${name}=${value}`);
}

test('a copy has the user and the sandbox, but nothing that runs or supervises the original', () => {
  const kept = ['User=web', 'RestrictRealtime=yes', 'ExecPaths=/usr', 'RuntimeDirectory=web'];
  const dropped = ['ExecStart=/bin/a', 'ExecStopPost=/bin/b', 'Restart=always', 'PIDFile=/run/a'];
  expect(linesOfCopy('web.service', ...kept, ...dropped, 'FailureAction=reboot')).toEqual([
    'JoinsNamespaceOf=web.service',
    ...kept,
    'RuntimeDirectoryPreserve=yes',
    'User=web',
  ]);
});

test('a copy is not run by root if a drop-in names the user of the original', () => {
  expect(linesOfCopy('web.service', 'ExecStart=/bin/a')).toContain('User=web');
});

test('the runtime directory of a dynamic user is only bound', () => {
  const lines = linesOfCopy('web.service', 'DynamicUser=yes', 'RuntimeDirectory=a b:c');
  expect(lines).toEqual(
    expect.arrayContaining([
      'BindPaths=-%t/a',
      'Environment=RUNTIME_DIRECTORY=%t/a:%t/b',
      'User=web',
    ]),
  );
  expect(lines).not.toContain('RuntimeDirectory=a b:c');
});

test.each([
  ['my-web@1.service', 'x@1.service', 'my-web@%i.service my-web@%i my-web my/web web %f %%n %d'],
  ['my-web.service', 'x.service', 'my-web.service my-web my-web my/web web /my/web %%n %d'],
])('specifiers stand for %s', (unit, name, value) => {
  expect(derivedServiceName(unit, 'x')).toBe(name);
  expect(linesOfCopy(unit, 'Environment=%n %N %p %P %j %f %%n %d')).toContain(
    `Environment=${value}`,
  );
});
