import { parseUnitFile } from '../unit-file/parser.ts';
import { parseRequirements } from './requirements.ts';

const service = '[Service]\nExecStart=/bin/web\n[X-Fleet]\n';
const web = `${service}Ports=8080\n`;
const container = (lines: string) => `[Container]\n${lines}\n[X-Fleet]\n`;
const published = container('Image=web:1\nPublishPort=127.0.0.1:8080:80');
const inPod = `[X-File shop.pod Pod]\nPublishPort=[::1]:8080:80\n${container('Image=web:1\nPod=shop.pod')}`;

const read = (text: string, name = 'web.service') =>
  parseRequirements(parseUnitFile(`${text}\n`), name);
const http = { type: 'http', isTls: false, host: null, path: '/up', port: 8080, address: null };

test.each([
  [`${web}Check=/up`, http],
  [`${web}Check="/up"`, http],
  [`${web}Check=tcp\nCheck=/up`, http],
  [`${web}Check=/a%20b%%2F?of=%N`, { ...http, path: '/a%20b%2F?of=web' }],
  [`${web}Check=https://shop.test`, { ...http, isTls: true, host: 'shop.test', path: '/' }],
  [`${web}Check=http://:9000/up`, { ...http, port: 9000 }],
  [`${service}Ports=53/udp 8080 80\nCheck=/up`, http],
  [`${service}Ports=0.0.0.0:8080\nCheck=/up`, http],
  [`${service}Ports=[::]:8080\nCheck=/up`, http],
  [`${service}Ports=[::1]:8080\nCheck=http://[::1]/up`, { ...http, host: '[::1]', address: '::1' }],
  [`${service}Check=tcp:5432`, { type: 'tcp', port: 5432, address: null }],
  [`${published}Check=/up`, { ...http, address: '127.0.0.1' }],
  [`${inPod}Check=http://:8080/up`, { ...http, address: '::1' }],
  [`${container('Image=web:1\nNetwork=host')}Check=http://:8080/up`, http],
  [`${container('Image=web:1')}Check=container`, { type: 'container' }],
  [`${service}Check="exec ready -q"`, { type: 'exec', command: 'ready -q' }],
  [`${service}Check=exec sh -c 'a | b %i'`, { type: 'exec', command: "sh -c 'a | b %i'" }],
  [`${service}Check=exec %S/ready \\\n"it's"`, { type: 'exec', command: `%S/ready  "it's"` }],
])('%j is a check', (text, probe) => {
  const { requirements, problems, warnings } = read(text);
  expect([requirements.check?.probe, problems, warnings]).toEqual([probe, [], []]);
});

test.each(['', 'Check=/up\nCheck=', 'Check=/up\nCheck=""', 'CheckStartSec=5\nCheck=none'])(
  '%j means no check',
  (lines) => {
    const { requirements, problems, warnings } = read(web + lines);
    expect([requirements.check, problems, warnings]).toEqual([null, [], []]);
  },
);

test.each([
  ['Ports=80%i\nCheck=/up', { port: 8080 }],
  ['Ports=80%i 9000\nCheck=tcp', { port: 8080 }],
  ['Check=http://%i.shop.test:80%i/%p/%i', { port: 8080, host: '80.shop.test', path: '/web/80' }],
])('a template with %j has a check, which each instance completes', (lines, probe) => {
  const template = read(service + lines, 'web@.service');
  expect([template.problems, template.warnings]).toEqual([[], []]);
  expect(template.requirements.replacement.goesBack).toBe('at-once');
  expect(read(service + lines, 'web@80.service').requirements.check?.probe).toMatchObject(probe);
});

test.each([
  [`${web}Check=up`, 'is not a check'],
  [`${web}Check=yes`, 'is not a check'],
  [`${web}Check=%i`, 'is not a check'],
  [`${web}Check=/a b`, 'encode it'],
  [`${web}Check=/100%`, 'encode it'],
  [`${web}Check=/%H`, 'encode it'],
  [`${web}Check=tcp:`, 'has no port'],
  [`${web}Check=tcp:65536`, 'has no port'],
  [`${web}Check=http://me:secret@shop/up`, 'has no port'],
  [`${service}Ports=53/udp\nCheck=/up`, 'add Ports=8080'],
  [`${web}Check=exec`, 'names no command'],
  [`${web}Check=exec -ready`, 'would always pass'],
  [`${web}Check=exec ./ready`, 'full path'],
  [`${web}Check=exec ready "now`, 'not closed'],
  [`${web}Check=exec echo ping | grep pong`, 'without a shell'],
  [`${web}Check=container`, 'only for a .container'],
  [`${published}Check=exec ready`, 'outside the container'],
  [`${published}Check=http://:80/up`, 'does not publish; an example is Check=http://:8080/up'],
  [`${inPod}Check=/up`, 'that its pod publishes'],
  [`${container('Image=web:1')}Check=/up`, 'add PublishPort='],
  [`[Service]\nUser=web\n${published}Check=container`, 'containers of User=web'],
  [`${container('Rootfs=/')}Check=container`, 'needs a command'],
  [`${container('Image=web:1\nHealthCmd=none')}Check=container`, 'needs a command'],
  ['[Pod]\nPublishPort=80:80\n[X-Fleet]\nCheck=/up', 'move it there'],
  [`${web}Check=/up\n[Service]\nType=oneshot`, 'a oneshot ends'],
])('%j is refused with an example, but a stored unit runs on without a check', (text, what) => {
  const { requirements, problems, disregarded } = read(text);
  expect(problems).toEqual([expect.stringContaining(what)]);
  expect(problems[0]).toMatch(/^Check=.* (?:Check|HealthCmd)=\S/);
  expect([requirements.check, disregarded]).toEqual([null, problems]);
});

test('a socket has no check of its own', () => {
  const { problems } = read('[Socket]\nListenStream=80\n[X-Fleet]\nCheck=/up', 'web.socket');
  expect(problems).toEqual([expect.stringContaining('only for a service')]);
});

test('the times have defaults, which are longer for a command', () => {
  const times = { intervalMs: 2_000, timeoutMs: 2_000, startMs: 30_000, restartMs: null };
  const checkOf = (lines: string) => read(web + lines).requirements.check;
  expect(checkOf('Check=/up\nCheckRestartSec=never')).toMatchObject(times);
  expect(checkOf('Check=exec true')).toMatchObject({ intervalMs: 10_000, timeoutMs: 10_000 });
  expect(checkOf('Check=/up\nCheckStartSec="1min 30s"\nCheckRestartSec=5')).toMatchObject({
    startMs: 90_000,
    restartMs: 5_000,
  });
});

test.each([
  ['CheckIntervalSec=0', 'is too short; the least is CheckIntervalSec=500ms'],
  ['CheckTimeoutSec=soon', 'is not a time span, such as 5s or 1min'],
  ['CheckStartSec=infinity', 'is too long; the most is CheckStartSec=1h'],
  ['DrainSec=-1', 'is not a time span, such as 5s or 1min'],
  ['Rollback=maybe', 'is neither yes nor no'],
])('%s is refused, and a stored unit has the default', (line, fault) => {
  const { requirements, problems, disregarded } = read(`${web}Check=/up\n${line}`);
  expect([problems, disregarded]).toEqual([[`${line} ${fault}`], problems]);
  expect(requirements).toEqual(read(`${web}Check=/up`).requirements);
});

test.each([
  [`${web}CheckStartSec=5`, 'no effect without Check='],
  [`${web}[Service]\nCheck=/up`, 'Check in [Service] has no effect'],
  [`${web}Check=http://127.0.0.1/up`, 'write Ports=127.0.0.1:8080'],
  [`${published}Check=container\nCheckIntervalSec=5`, 'write HealthInterval='],
  [`${container('Image=a:1\nHealthCmd=ready')}Check=container`, 'asks only every 30s'],
  [`${service}DrainSec=10`, 'has no name'],
  [`${web}CanarySec=5`, 'shorter than MinReadySec=, which is 6s'],
  [`${service}CanarySec=5\n[Service]\nType=oneshot`, 'no effect on a oneshot'],
])('%j gets a warning', (text, what) => {
  const { problems, warnings } = read(text);
  expect([problems, warnings]).toEqual([[], [expect.stringContaining(what)]]);
});

test.each([
  ['', { drainMs: null, canaryMs: 6_000, goesBack: 'elsewhere' }],
  ['Check=/up', { drainMs: 30_000, canaryMs: 6_000, goesBack: 'at-once' }],
  ['DrainSec=0\nCanarySec=1min\nCheck=/up', { drainMs: 0, canaryMs: 60_000 }],
  ['Rollback=yes', { goesBack: 'at-once' }],
  ['Check=/up\nRollback=no', { goesBack: 'never' }],
  ['Check=/up\nSticky=yes', { goesBack: 'never' }],
  ['Check=/up\nOnPartition=stop', { goesBack: 'never' }],
  ['Check=/up\nSticky=yes\nRollback=yes', { goesBack: 'at-once' }],
])('%j decides how copies are replaced', (lines, replacement) => {
  expect(read(web + lines)).toMatchObject({
    requirements: { replacement },
    problems: [],
    warnings: [],
  });
});

test('a oneshot cannot be rolled back', () => {
  const { requirements, problems } = read(`${service}Rollback=yes\n[Service]\nType=oneshot`);
  expect([requirements.replacement.goesBack, problems.length]).toEqual(['never', 1]);
});
