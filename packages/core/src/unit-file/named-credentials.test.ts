import { credentialWarnings, mayNameCredentials, namedCredentials } from './named-credentials.ts';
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
])('%j names %j', (lines, expected) => {
  const text = `[Service]\n${lines}\n`;
  const named = namedCredentials(parseUnitFile(text), 'web@1.service').map(
    ({ name, isPath, isOptional }) => `${isPath ? '/' : ''}${name}${isOptional ? '?' : ''}`,
  );
  expect(named.join(' ')).toBe(expected);
  expect(mayNameCredentials(text)).toBe(true);
});

test('a name that only the machine can expand gets a warning, and %i in a template does not', () => {
  const file = parseUnitFile('[Service]\nLoadCredential=%H.key\nLoadCredential=%i.key\n');
  expect(credentialWarnings(file, 'web@.service')).toEqual([
    expect.stringContaining('cannot supply the credential %H.key'),
  ]);
});
