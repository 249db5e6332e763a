import { parseUnitFile } from '../unit-file/parser.ts';
import { checkUnitFile } from '../lint/check-unit-file.ts';
import { parseRequirements } from './requirements.ts';
import { localDataMounts } from './sticky.ts';

test.each([
  ['', true, /^$/],
  ['Sticky=yes', true, /^$/],
  ['Sticky=no', false, /^$/],
  ['MachineID=12345678', true, /^$/],
  ['Global=true', false, /^$/],
  ['Sticky=yse', true, /^Sticky=yse is neither yes nor no$/],
  ['Sticky=yes\nGlobal=true', false, /^warning: .*no effect on a global unit/],
  ['Sticky=yes\nReschedule=on-failure', true, /^warning: .*no effect on a stateful unit/],
])('a service with data and %j', (fleet, sticky, findings) => {
  const file = parseUnitFile(`[Service]\nExecStart=db\nStateDirectory=db\n[X-Fleet]\n${fleet}`);
  const { requirements, disregarded } = parseRequirements(file, 'db.service');
  const { problems, warnings } = checkUnitFile(file, 'db.service');
  expect(requirements).toMatchObject({ isSticky: sticky, reschedule: null });
  expect([...problems, ...warnings.map((each) => `warning: ${each}`)].join()).toMatch(findings);
  expect(disregarded).toEqual(problems);
});

const container = (lines: string): string => `[Container]\nImage=db:1\n${lines}`;
const service = (lines: string): string => `[Service]\nExecStart=/bin/db\n${lines}`;
const volume = (lines: string): string =>
  container(`Volume=a.volume:/data\n[X-File a.volume Volume]\n${lines}`);

function isSticky(text: string): boolean {
  return parseRequirements(parseUnitFile(text), 'db.service').requirements.isSticky;
}

test.each([
  [container('Volume=dbdata:/data'), 'Volume=dbdata', 'dbdata'],
  [container('Volume="/srv//db/:/data:Z,rw"'), 'Volume=/srv//db/', '/srv/db'],
  [container('Volume=%S/%p:/data'), 'Volume=%S/%p', '/var/lib/db'],
  [container('Volume=/runner:/data'), 'Volume=/runner', '/runner'],
  [container('Volume=/etc/pihole:/data'), 'Volume=/etc/pihole', '/etc/pihole'],
  [container('Volume=/a:/a:O,upperdir=/up,workdir=/w'), 'Volume=/a', '/up'],
  [container('Mount=type=volume,source=dbdata,target=/data'), 'Mount=dbdata', 'dbdata'],
  [container('Mount=type=bind,src=/srv/db,dst=/data,ro=false'), 'Mount=/srv/db', '/srv/db'],
  [container('Rootfs=/srv/root'), 'Rootfs=/srv/root', '/srv/root'],
  [container('PodmanArgs=-v dbdata:/data'), 'PodmanArgs=-v dbdata', 'dbdata'],
  [container('PodmanArgs=-vdbdata:/data'), 'PodmanArgs=-v dbdata', 'dbdata'],
  [container('PodmanArgs=--volume=dbdata:/data'), 'PodmanArgs=--volume dbdata', 'dbdata'],
  [container('PodmanArgs=--mount type=bind,src=/a,dst=/a'), 'PodmanArgs=--mount /a', '/a'],
  ['[Pod]\nVolume=dbdata:/data', 'Volume=dbdata', 'dbdata'],
  ['[Pod]\nPodmanArgs=--volume dbdata:/data', 'PodmanArgs=--volume dbdata', 'dbdata'],
  [volume('Label='), 'Volume=a.volume', 'systemd-a'],
  [volume('VolumeName=dbdata'), 'Volume=a.volume', 'dbdata'],
  [volume('Device=/srv/db\nOptions=bind'), 'Volume=a.volume', '/srv/db'],
  [volume('Device=/dev/sdb1\nType=ext4'), 'Volume=a.volume', 'systemd-a'],
  [service('StateDirectory=db:link'), 'StateDirectory=db', '/var/lib/db'],
  [service('ReadWritePaths=/run/db -/srv/db'), 'ReadWritePaths=-/srv/db', '/srv/db'],
  [service('BindPaths=/srv/db:/data'), 'BindPaths=/srv/db', '/srv/db'],
  ['[Service]\nExecStart=/usr/bin/docker run --rm -v /a:/a db', 'docker -v /a', '/a'],
  ['[Service]\nExecStart=sh -c "podman run -v a:/a db"', 'podman -v a', 'a'],
])('data stay on the machine with %j', (text, option, source) => {
  expect(localDataMounts(parseUnitFile(text), 'db.service')).toEqual([{ option, source }]);
  expect([isSticky(text), isSticky(`${text}\n[X-Fleet]\nSticky=no`)]).toEqual([true, false]);
});

test.each([
  container('Volume=/data'),
  container('Volume=/data:Z'),
  container('Volume=dbdata:/data:z,ro'),
  container('Volume=/srv/db:/data:O'),
  container('Volume=dbdata:/data\nVolume='),
  container('Volume=%t/podman/podman.sock:/a\nVolume=/srv/db.sock:/b\nVolume=/var/run/x:/c'),
  container('Volume=/dev/dri:/dev/dri\nVolume=/etc/localtime:/etc/localtime\nVolume=/:/host'),
  container('Tmpfs=/data\nMount=type=tmpfs,dst=/a\nMount=type=image,src=db:1,dst=/b'),
  container('Mount=type=bind,src=/a,dst=/a,readonly\nMount=type=volume,dst=/b'),
  container('Rootfs=/srv/root:O'),
  container('Rootfs=/srv/root\nReadOnly=true'),
  container('PodmanArgs=--volumes-from=a:ro -v /a:/a:ro'),
  container('Pod=a.pod\n[X-File a.pod Pod]\nVolume=dbdata:/data'),
  volume('Type=tmpfs\nDevice=tmpfs'),
  volume('Type=nfs\nDevice=nas:/db'),
  service('CacheDirectory=db\nRuntimeDirectory=db\nBindReadOnlyPaths=/srv/db'),
  service('StateDirectory=db::ro'),
  '[Service]\nExecStart=/bin/rsync -v host:/a /b',
])('no data stay with %j', (text) => {
  expect(isSticky(text)).toBe(false);
});
