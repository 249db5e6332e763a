import {
  credentialWarnings,
  loadedCredentials,
  mayRequestCredentials,
  namedCredentials,
} from './named-credentials.ts';
import { parseUnitFile } from './parser.ts';

// In the results, `/` marks a path and `?` a credential that is optional.
test.each([
  ['LoadCredential=b\nLoadCredential=a\nLoadCredential=b', 'a b'],
  ['LoadCredential=a\nLoadCredential=\nLoadCredential=b', 'b'],
  ['LoadCredential=key:%p-%i.key', 'web-1.key'],
  ['LoadCredential=key:/etc/key\nLoadCredential=b:%h/b\nLoadCredentialEncrypted=c', ''],
  ['LoadCredential=key:/run/credstore/a', '/a'],
  ['LoadCredential=key:a\nSetCredential=key:default', 'a?'],
  ['LoadCredential=a\nEnvironmentFile=/run/credstore/a', '/a'],
  ['LoadCredential=a\nEnvironmentFile=-/run/credstore/a', 'a'],
  ['EnvironmentFile=-%t/credstore/shop.env', '/shop.env?'],
  ['ExecStart=app --key=/run/credstore/a \\\n "/run/credstore/b" -k/run/credstore/c', '/a /b /c'],
  ['ExecStartPre=cp /etc/a /run/credstore/a', '/a?'],
  ['ExecStart=app /srv/run/credstore/a /run/credstore.encrypted/b /run/credstore/', ''],
  ['EnvironmentFile=/run/credstore/../shadow\nLoadCredential=..\nLoadCredential=%H', ''],
  ['[Unit]\nDescription=reads /run/credstore/a\nLoadCredential=b', ''],
  ['[Container]\nVolume=/run/credstore/a:/run/credstore/inner:ro', '/a'],
  ['[Container]\nMount=type=bind,src=/run/credstore/a,dst=/run/credstore/inner', '/a'],
  ['[Container]\nVolume=/run/credstore/a:/run/credstore/b\nExec=app /run/credstore/b', '/a /b?'],
  ['[X-File web.image Image]\nAuthFile=/run/credstore/auth.json', '/auth.json'],
  ['[X-File shop.pod Service]\nEnvironmentFile=/run/credstore/a', ''],
  ['ImportCredential=a\nImportCredential=b-%i:key\nImportCredential=c.*', 'a? b-1?'],
  ['ImportCredential=a\nLoadCredential=a', 'a'],
  ['[Container]\nSecret=a\nSecret="b-%i,type=env,target=B" type=mount,source=c', 'a? b-1? c?'],
  ['[Container]\nSecret=a\nSecret=\nSecret=b\nSecret=${C}', 'b?'],
  ['ExecStartPre=podman secret create a /etc/a\n[Container]\nSecret=a\nSecret=b', 'b?'],
  ['[Container]\nSecret=a\nGlobalArgs=--root=/srv/podman', ''],
  ['[X-File db.container Container]\nSecret=a', ''],
])('%j names %j', (lines, expected) => {
  const text = `[Service]\n${lines}\n`;
  const named = namedCredentials(parseUnitFile(text), 'web@1.service').map(
    ({ name, isPath, isOptional }) => `${isPath ? '/' : ''}${name}${isOptional ? '?' : ''}`,
  );
  expect(named.join(' ')).toBe(expected);
  expect(mayRequestCredentials(text)).toBe(true);
});

test('a name that only the machine can expand gets a warning, and %i in a template does not', () => {
  const file = parseUnitFile('[Service]\nLoadCredential=%H.key\nLoadCredential=%i.key\n');
  expect(credentialWarnings(file, 'web@.service')).toEqual([
    expect.stringContaining('cannot supply the secret %H.key'),
  ]);
});

test('a wildcard in ImportCredential= gets a warning', () => {
  const file = parseUnitFile('[Service]\nImportCredential=web.*\nImportCredential=key\n');
  expect(credentialWarnings(file, 'web.service')).toEqual([
    expect.stringContaining('no secrets for the wildcard web.*'),
  ]);
});

test('a secret that another option names as well is still a secret', () => {
  const file = parseUnitFile('[Container]\nSecret=a\nEnvironmentFile=/run/credstore/a\n');
  expect(namedCredentials(file, 'web.service')).toEqual([
    { name: 'a', isOptional: false, isPath: true, isSecret: true },
  ]);
});

test('systemd loads a credential once for each file, and none that is only a path', () => {
  const file = parseUnitFile(
    '[Service]\nLoadCredential=a\nLoadCredential=b:/run/credstore/a\nImportCredential=b\nImportCredential=c\nEnvironmentFile=/run/credstore/d\n',
  );
  expect(Object.fromEntries(loadedCredentials(file, 'web.service'))).toEqual({
    a: 'a',
    b: 'a',
    c: 'c',
  });
});
