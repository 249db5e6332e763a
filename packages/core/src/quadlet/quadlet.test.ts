import { checkUnitFile } from '../lint/check-unit-file.ts';
import { describePort } from '../options/ports.ts';
import { parseRequirements } from '../options/requirements.ts';
import { isInactiveWhenDone } from '../options/service-type.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { quadletGeneratorInput, replaceQuadletNames } from './generator.ts';
import { neededImages } from './images.ts';
import { podmanMismatch } from './podman-version.ts';

const web = (more = '') => parseUnitFile(`[Container]\nImage=r.test/web:1\n${more}`);
const requirementsOf = (more: string) => parseRequirements(web(more), 'web@1.service').requirements;

test.each([
  ['Volume=data.volume:/data', 'web.container names data.volume, which is not beside it'],
  ['Mount=type=volume,src=a.volume,dst=/a', 'names a.volume'],
  ['Pod=a.pod\n[X-File a.pod Pod]\nNetwork=b.network', 'names b.network'],
  ['Pod=ollama', 'write Pod=ollama.pod'],
  ['Image=web.build', '.build files are not supported'],
  ['Volume=./data:/data', 'has to be read-only'],
  ['EnvironmentFile=$DIR/app.env', 'relative path'],
  ['CgroupsMode=enabled\n[X-Fleet]\nOnPartition=stop', 'CgroupsMode=split'],
  ['ServiceName=other', 'the name of the file'],
  ['[Service]\nExecStart=/bin/true', 'Exec='],
  ['Image=', 'needs Image= or Rootfs='],
  ['[Pod]\nPodName=a', 'a .pod file of its own'],
])('%j is refused', (more, why) => {
  expect(checkUnitFile(web(more), 'web.service').problems).toEqual([expect.stringContaining(why)]);
});

test.each([
  ['Image=r.test:5000/web', 'apply --pull'],
  ['Image=a.image\n[X-File a.image Image]\nImage=r.test/web:latest', 'may be another image'],
  ['Image=web:${TAG}', 'not pulled before'],
  ['ContainerName=web', 'write web-%i'],
  ['AutoUpdate=registry', 'all machines at once'],
  ['[Service]\nUser=web', 'does not support User='],
  ['PublishPort=1000-2000:1000-2000', 'does not count for placement'],
  [
    'Notify=healthy\nHealthStartPeriod=2m',
    "longer than systemd's default start timeout of 1min 30s",
  ],
  [
    'Notify=true\nHealthStartPeriod=1m\n[Service]\nTimeoutStartSec=5min\nTimeoutSec=30',
    'than TimeoutSec=30',
  ],
  ['User=1000\nVolume=/run/credstore/app.conf:/app.conf:ro', 'write Secret=app.conf,target='],
  ['User=app\nMount=type=bind,src=/run/credstore/a,dst=/a,ro', 'not by User=app'],
])('%j gets a warning', (more, why) => {
  expect(checkUnitFile(web(more), 'web@.service')).toEqual({
    systemdRefusals: [],
    problems: [],
    warnings: [expect.stringContaining(why)],
  });
});

test.each([
  ['808%i:80', ['tcp port 8081']],
  ['127.0.0.1:53:53/udp', ['udp port 53 on 127.0.0.1']],
  ['[::1]:80-81:90-91', ['tcp port 80 on ::1', 'tcp port 81 on ::1']],
  ['80', []],
  ['127.0.0.1::80', []],
])('PublishPort=%s takes %j', (value, ports) => {
  expect(requirementsOf(`PublishPort=${value}`).resources?.ports.map(describePort) ?? []).toEqual(
    ports,
  );
});

test('a container follows its pod and the container whose network it joins', () => {
  expect(
    requirementsOf('Pod=shop.pod\nNetwork=db.container\n[X-Fleet]\nConflicts=web@*.container'),
  ).toMatchObject({
    needsQuadlet: true,
    machineOf: ['shop-pod.service', 'db.service'],
    conflicts: ['web@*.service'],
  });
  expect(requirementsOf('Pod=shop.pod\n[X-Fleet]\nGlobal=true').machineOf).toEqual([]);
});

test('a stored service with a command of its own stays an ordinary one', () => {
  expect(requirementsOf('[Service]\nExecStart=/bin/true').needsQuadlet).toBe(false);
});

test('only a container with Type=oneshot is a job', () => {
  expect(isInactiveWhenDone(web('[Service]\nRestart=always'))).toBe(false);
  expect(isInactiveWhenDone(web('[Service]\nType=oneshot'))).toBe(true);
});

test('the generator gets the named files, and none whose name is a path', () => {
  const file = web(
    'Network=a.network\nNetwork=../b.network\n[Unit]\nAfter=db.container\n[X-File a.network Network]\nLabel=\n[X-File ../b.network Network]\nLabel=',
  );
  expect(Object.fromEntries(quadletGeneratorInput(file, 'web@1.service'))).toEqual({
    'a.network': '[Network]\nLabel=\n',
    'web@1.container': expect.stringMatching(/\[Unit\]\nAfter=db.service\n$/),
  });
});

test.each([
  ['Image=web:%i', [{ source: 'web:2', policy: 'missing', pullArgs: [] }]],
  [
    'PodmanArgs=--init --authfile "/a b" --pull=never',
    [{ policy: 'never', pullArgs: ['--authfile=/a b'] }],
  ],
  [
    'Image=a.image\nPull=newer\n[X-File a.image Image]\nImage=a:1\nAuthFile=%h/a\nTLSVerify=no',
    [{ source: 'a:1', policy: 'newer', pullArgs: ['--authfile=/root/a', '--tls-verify=false'] }],
  ],
  [
    'Network=db.container\n[X-File db.container Container]\nImage=db:1',
    [{ source: 'r.test/web:1' }],
  ],
  ['Image=web:${TAG}', []],
])('the images of %j', (more, images) => {
  expect(neededImages(web(more), 'web@2.service', { '%h': '/root' })).toMatchObject(images);
});

test.each([
  'HealthStartPeriod=2m',
  'Notify=healthy\nHealthStartPeriod=1m30s',
  'Notify=healthy\nHealthStartPeriod=2m\n[Service]\nTimeoutStartSec=3min',
  'Notify=healthy\nHealthStartPeriod=2m\n[Service]\nTimeoutStartSec=0',
  'User=0:5\nVolume=/run/credstore/a:/a:ro',
  'User=1000\nVolume=/run/credstore/a:/a:ro,U',
  'User=1000\nSecret=a',
])('%j gets no warning', (more) => {
  expect(checkUnitFile(web(more), 'web.service').warnings).toEqual([]);
});

test.each([
  ['my-web@1', '', ['ContainerName=systemd-%p_%i']],
  ['web@1', 'ContainerName=w-%i', ['ContainerName=w-%i']],
  ['web@a\\x2db', '', null],
  ['web', '', null],
])('the container of %s with %j is named by %j', (stem, more, lines) => {
  const text = quadletGeneratorInput(web(more), `${stem}.service`).get(`${stem}.container`);
  expect(text?.match(/^ContainerName=.*/gm)).toEqual(lines);
});

test.each(['PropagatesStopTo', 'StopPropagatedFrom', 'PropagatesReloadTo', 'ReloadPropagatedFrom'])(
  '%s= may name a Quadlet file',
  (option) => {
    expect(replaceQuadletNames(`${option}=db.container a.pod\n`)).toBe(
      `${option}=db.service a-pod.service\n`,
    );
  },
);

test.each([
  ['', '4.4.1', null],
  ['', undefined, 'has no Quadlet (podman 4.4 or later)'],
  ['Image=a.image', '4.7.2', 'has podman 4.7, and .image files need 4.8 or later'],
  ['Volume=a.volume:/a\n[X-File a.volume Volume]\nImage=a.image', '4.7.2', expect.any(String)],
  ['Image=a.image', '4.10.0', null],
  ['Image=a.image\nPod=a.pod', '4.9.3', 'has podman 4.9, and .pod files need 5.0 or later'],
  ['Pod=a.pod', '5.0.0-dev', null],
  ['Pod=a.pod', 'unknown', null],
])('%j on podman %s: %s', (more, version, mismatch) => {
  expect(podmanMismatch(requirementsOf(more), version)).toEqual(mismatch);
});
