import { companionUnitNames, companionWarnings } from './companions.ts';
import { parseRequirements } from './requirements.ts';
import { parseUnitFile } from '../unit-file/parser.ts';

const service = '[Service]\nExecStart=/bin/true\n';
const timer = '[Timer]\nOnCalendar=daily\n';
const needs = (option: string, unit: string): string =>
  `${option} needs ${unit} on the same machine: add Global=true to its [X-Fleet], and load it with "musterctl load ${unit}"`;
const starts = (what: string, unit: string): string =>
  `${what} starts ${unit}, which has to be on the same machine: add MachineOf=${unit} to [X-Fleet], and load ${unit} as well`;

test.each<[string, string, string, string | null]>([
  ['a timer', 'job.timer', timer, starts('the timer in [Timer]', 'job.service')],
  ['a timer with MachineOf=', 'job.timer', `${timer}[X-Fleet]\nMachineOf=job.service\n`, null],
  [
    'a template with MachineOf=',
    'job@.timer',
    `${timer}[X-Fleet]\nMachineOf=job@%i.service\n`,
    null,
  ],
  ['its instance', 'job@1.timer', `${timer}[X-Fleet]\nMachineOf=job@%i.service\n`, null],
  [
    'another unit',
    'job.timer',
    `${timer}Unit=x@%p.service\n`,
    starts('Unit=x@job.service', 'x@job.service'),
  ],
  ['a target of the machine', 'job.timer', `${timer}Unit=reboot.target\n`, null],
  ['a path', 'a.path', '[Path]\nPathExists=/a\n', starts('the path in [Path]', 'a.service')],
  [
    'a socket',
    'a.socket',
    '[Socket]\nListenStream=1\nService=b.service\n',
    starts('Service=b.service', 'b.service'),
  ],
  [
    'a socket with an instance for each connection',
    'a.socket',
    '[Socket]\nListenStream=1\nAccept=yes\n',
    needs('Accept=yes', 'a@.service'),
  ],
  [
    'a handler that is an instance',
    'web.service',
    `[Unit]\nOnFailure=alert@%n.service\n${service}`,
    needs('OnFailure=alert@web.service.service', 'alert@.service'),
  ],
  [
    'the same of a template',
    'web@.service',
    `[Unit]\nOnFailure=alert@%i.service\n${service}`,
    needs('OnFailure=alert@%i.service', 'alert@.service'),
  ],
  [
    'a plain handler',
    'web.service',
    `[Unit]\nOnSuccess=next.service\n${service}`,
    needs('OnSuccess=next.service', 'next.service'),
  ],
  ['a handler of systemd', 'web.service', `[Unit]\nOnFailure=rescue.target\n${service}`, null],
  [
    'a handler with a specifier that only the machine can expand',
    'a.service',
    `[Unit]\nOnFailure=a@%H.service\n${service}`,
    null,
  ],
  ['a plain service', 'web.service', service, null],
])('%s, when no other unit is known', (_, name, text, warning) => {
  const warnings = companionWarnings(parseUnitFile(text), name, () => null);
  expect(warnings).toEqual(warning === null ? [] : [warning]);
});

test.each<[string, string, boolean, boolean]>([
  ['on every machine', '[X-Fleet]\nGlobal=true\n', true, true],
  ['with MachineOf=', '[X-Fleet]\nMachineOf=job.timer\n', true, true],
  ['that is not loaded', '[X-Fleet]\nGlobal=true\n', false, false],
  ['somewhere', '', true, false],
])('a unit %s', (_, fleet, isWanted, isBeside) => {
  const file = parseUnitFile(timer);
  const other = { file: parseUnitFile(`${service}${fleet}`), isWanted };
  expect(companionUnitNames(file, 'job.timer')).toEqual(['job.service']);
  const warnings = companionWarnings(file, 'job.timer', (unit) =>
    unit === 'job.service' ? other : null,
  );
  expect(warnings).toHaveLength(isBeside ? 0 : 1);
});

test.each([
  ['4c1ff2d0', true],
  ['4c1ff2d0aaaaaaaaaaaaaaaaaaaaaaaa', true],
  ['99999999', false],
])('a unit with MachineID=%s beside one of 4c1ff2d0…', (id, isBeside) => {
  const here = '[X-Fleet]\nMachineID=4c1ff2d0aaaaaaaaaaaaaaaaaaaaaaaa\n';
  const other = {
    file: parseUnitFile(`${service}[X-Fleet]\nMachineID=${id}\n`),
    isWanted: true,
  };
  const warnings = companionWarnings(parseUnitFile(`${timer}${here}`), 'job.timer', () => other);
  expect(warnings).toHaveLength(isBeside ? 0 : 1);
});

test.each([
  ['web.service', '[Container]\nPod=shop.pod', 'db.service', 0],
  ['web.service', '[Container]\nPod=shop.pod', 'db.container', 0],
  ['shop-pod.service', '[Pod]\nPodName=shop', 'db.service', 0],
  ['web.service', '[Container]\nPod=blog.pod', 'db.service', 1],
  ['web.service', '[Container]\nPod=shop.pod', 'unknown.service', 1],
  ['web.service', '[Container]\nImage=web:1', 'db.service', 1],
])('%s with %j requires %s of shop.pod: %i warnings', (name, text, required, count) => {
  const file = parseUnitFile(`[Unit]\nRequires=${required}\n${text}\n`);
  const db = { file: parseUnitFile('[Container]\nPod=shop.pod\n'), isWanted: true };
  const known: string[] = companionUnitNames(file, name).filter((unit) => unit === 'db.service');
  expect([
    ...parseRequirements(file, name).warnings,
    ...companionWarnings(file, name, (unit) => (known.includes(unit) ? db : null)),
  ]).toEqual(Array(count).fill(expect.stringContaining(`without MachineOf=${required}`)));
});

test.each([
  [
    'web.service',
    'OnFailure=alert.service',
    'add MachineOf=web.service to [X-Fleet] of alert.service, or "together: yes" to muster.yaml',
  ],
  [
    'web@1.service',
    'OnFailure=alert.service',
    'add "together: yes" to muster.yaml, or Global=yes to [X-Fleet] of alert.service',
  ],
  [
    'web.service',
    'OnFailure=alert@%n.service',
    'add "together: yes" to muster.yaml, or Global=yes to [X-Fleet] of alert@.service and "alert@.service: loaded" under "units:" in muster.yaml',
  ],
  [
    'web.service',
    'OnFailure=alert.service\n[X-Fleet]\nGlobal=yes',
    'add Global=yes to [X-Fleet] of alert.service',
  ],
])('in a project, %s with %j gets advice for its files', (name, lines, remedy) => {
  const handler = { file: parseUnitFile(service), isWanted: true, isOfSameProject: true };
  const file = parseUnitFile(`${service}[Unit]\n${lines}\n`);
  const warnings = companionWarnings(file, name, () => handler);
  expect(warnings.map((each) => each.split('on the same machine: ')[1])).toEqual([remedy]);
});
