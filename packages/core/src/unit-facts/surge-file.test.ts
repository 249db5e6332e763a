import { parseRequirements } from '../options/requirements.ts';
import { parseUnitFile, serializeUnitFile } from '../unit-file/parser.ts';
import { deriveSurgeFile, surgeSourceHash } from './surge-file.ts';

function derive(text: string, hasFollowers = false): string {
  const source = { name: 'web@1.service', hash: 'abc', file: parseUnitFile(text), hasFollowers };
  return serializeUnitFile(deriveSurgeFile(source));
}

test('a service keeps its user, secrets and specifiers, and gets its own runtime directory', () => {
  const text = derive(`[Service]
ExecStart=/bin/web --log %p-%i --bind unix:/run/web/s --other /run/website /opt/run/web
PIDFile=%t/web/pid
DynamicUser=yes
LoadCredential=%N
RuntimeDirectory=%p
[Install]
Alias=site.service
`);
  expect(text).toBe(`[Service]
ExecStart=/bin/web --log web-%i --bind unix:/run/muster-surge.web/s --other /run/website /opt/run/web
PIDFile=%t/muster-surge.web/pid
DynamicUser=yes
LoadCredential=web@%i
RuntimeDirectory=muster-surge.web
BindPaths=%t/muster-surge.web:%t/web
BindReadOnlyPaths=-%t/credentials/%n:%t/credentials/web@1.service
User=web

[X-Muster]
SurgeOf=abc
`);
  expect(surgeSourceHash(text)).toBe('abc');
});

test('a container gets another name, and the same paths inside', () => {
  const text = derive(`[Container]
Image=web
ContainerName=%p-%i
Volume=%t/web:/run/web
[Service]
RuntimeDirectory=web
`);
  expect(text).toContain(
    'ContainerName=muster-surge.web-%i\nVolume=%t/muster-surge.web:/run/web\n',
  );
  expect(text).not.toContain('BindPaths');
});

test.each([
  ['NetworkAlias=web', 'NetworkAlias=muster-surge.web'],
  ['Network=a.network:alias=web,mtu=1400', 'Network=a.network:alias=muster-surge.web,mtu=1400'],
  ['PodmanArgs=--network-alias web --init', 'PodmanArgs=--network-alias muster-surge.web --init'],
  ['PodmanArgs=--network-alias="web"', 'PodmanArgs=--network-alias="muster-surge.web"'],
])('the clients of %s do not reach the copy', (line, renamed) => {
  expect(derive(`[Container]\nImage=web\n${line}\n`)).toContain(`\n${renamed}\n`);
});

test('a copy may run beside its instance, and displaces nothing', () => {
  const fleet = 'Ports=auto\nRoute=a.test\nStrategy=blue-green\nConflicts=%p@*.service db.service';
  const text = derive(`[Service]\nExecStart=/bin/web\n[X-Fleet]\n${fleet}\n`, true);
  const read = parseRequirements(parseUnitFile(text), 'muster-surge.web@1.service');
  expect(read.problems).toEqual([]);
  expect(read.requirements).toMatchObject({
    conflicts: ['db.service'],
    machineOf: ['web@1.service'],
  });
  expect(read.requirements.isBlueGreen).toBeUndefined();
  expect(derive('[X-Fleet]\nReplaces=old.service\n')).not.toContain('Replaces');
});
