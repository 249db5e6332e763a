import { parseUnitFile } from '../unit-file/parser.ts';
import { checkUnitFile } from './check-unit-file.ts';

function warningsOf(lines: string): readonly string[] {
  const file = parseUnitFile(`[Container]\nImage=r.test/web:1\n${lines}\n`);
  return checkUnitFile(file, 'web.service').warnings;
}

test.each([
  ['Environment=JAVA_OPTS=-Xms256m -Xmx512m', 'is split at its spaces'],
  ['Environment=TITLE=My blog', 'is split at its spaces'],
  ['Environment=JSON={"a":1}', 'loses its quotes'],
  ['Environment=URL=postgres://u:p%40ss@db/x', 'write %%40'],
  ['Environment=URL=http://a/%C3%A4', 'write %%C3'],
  ['Environment=FILTER=(uid=%s)', 'write %%s'],
  ['Exec=date +%Y', 'write %%Y'],
  ['Environment=PASSWORD=a${b}c', 'write $${b}'],
  ['Environment=DB=a\nHealthCmd=pg_isready -d ${DB}', 'write $${DB}'],
  ['Image=postgres:15-alpine', 'write docker.io/library/postgres:15-alpine'],
  ['Image=grafana/grafana:11.1.0', 'write docker.io/grafana/grafana:11.1.0'],
  ['Image=a.image\n[X-File a.image Image]\nImage=redis:7.2', 'write docker.io/library/redis:7.2'],
  ['Image=\nRootfs=./root:O', 'Rootfs=./root:O is a relative path'],
])('%j gets a warning', (lines, text) => {
  expect(warningsOf(lines)).toEqual([expect.stringContaining(text)]);
});

test('a warning names the variable, but not its value', () => {
  expect(warningsOf('Environment=PASSWORD=open sesame')).toEqual([
    expect.stringMatching(/^Environment=PASSWORD=\.\.\. is split/),
  ]);
});

test.each([
  'Environment="JAVA_OPTS=-Xms256m -Xmx512m" A=1 B= a.b-c=2',
  `Environment=TITLE="It's mine" 'JSON={"a": 1}'`,
  'Environment=JSON={\\"a\\":1}',
  'Environment=A=1 \\\n  B=2',
  'Environment=HTTP_PROXY NO_PROXY',
  'Environment=NAME=%p-%i HOST=%H DIR=%d/key URL=p%%40ss SHARE=50%',
  'Environment=A=$${b} HASH=x$y EPOCH=${MUSTER_EPOCH}',
  'Environment=A=${b}\n[Service]\nEnvironment=b=1',
  'Environment=A=${b}\n[Service]\nEnvironmentFile=/etc/web.env',
  'Image=localhost/web:1',
  'Image=registry:5000/web:1',
  'Image=oci-archive:/srv/web.tar:1',
  'Image=web:1\nPull=never',
  `Image=${'a'.repeat(64)}`,
  'Image=\nRootfs=/srv/root:O',
])('%j gets none', (lines) => {
  expect(warningsOf(lines)).toEqual([]);
});
