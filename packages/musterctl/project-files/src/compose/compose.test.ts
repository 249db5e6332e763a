import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { firewallPortsOf } from '@muster/core/options/public-ports';
import { needsRestart } from '@muster/core/unit-file/compare';
import { optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import { diskFileReader } from '../directory/disk-tree.ts';
import { formatProblem } from '../directory/problems.ts';
import { writeFiles } from '../testing/write-files.ts';
import { findComposeLayers } from './find-layers.ts';
import { readComposeDirectory } from './read-compose.ts';
import { findLosses } from './translate-project.ts';
import { ComposeFindings } from './values.ts';
import { interpolate, parseEnvFile } from './variables.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-compose-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function read(text: string, files: Record<string, string> = {}, options = {}) {
  writeFiles(root, { 'compose.yaml': text, ...files });
  const tree = diskFileReader([root]);
  const settings = { tree, environment: {}, project: 'p', buildMode: 'build', ...options } as const;
  const { units, problems, warnings, translation } = readComposeDirectory(
    findComposeLayers([root], tree) ?? [],
    settings,
  );
  const lines = (all: typeof problems) =>
    all.map((each) => formatProblem(each).replaceAll(`${root}/`, ''));
  const textOf = (name: string) => units.find((unit) => unit.name === name)?.text ?? '';
  return {
    translation,
    names: units.map(({ name }) => name),
    web: textOf('p-web.service'),
    target: textOf('p-compose.target'),
    problems: lines(problems),
    warnings: lines(warnings),
    secrets: [...translation.files.values()]
      .flatMap((unit) => [...unit.secrets.values()])
      .map(String),
  };
}

const web = (...lines: string[]): string =>
  ['services:\n  web:\n    image: web:1', ...lines].join('\n    ');

test.each([
  ['$A ${A}x $$A $1 $', 'a ax $A $1 $', true],
  ['${E:-d} ${X-d} ${X:-{d}}', 'd d {d}', false],
  ['${E-d}${X:-${A}}', 'a', true],
  ['${A:+y}${X+n}${E:+n}${E+y}', 'yy', false],
  ['${A:-$X}', 'a', true],
])('%s is %j', (source, text, isSecret) => {
  const variables = new Map(Object.entries({ A: 'a', E: '' }));
  expect(interpolate(source, (name) => variables.get(name))).toEqual({ text, isSecret });
});

test('an env file has quotes, comments, variables and values of several lines', () => {
  const text = `# a\nA=a b # c\nexport B="$A\\n\\$A\\"" # c\n C = '$A\n#'\nD=a#b\nE=\nF`;
  const values = parseEnvFile({ path: '.env', text }, () => undefined, new ComposeFindings());
  expect([...values.values()].map((each) => each.text)).toEqual([
    'a b',
    'a b\n$A"',
    '$A\n#',
    'a#b',
    '',
  ]);
});

test.each(['A=x$sword', 'A="sword', 'sword fish'])(
  '%j in .env is refused, and not shown',
  (line) => {
    const { problems } = read(web(), { '.env': `\n${line}` });
    expect(problems).toEqual([expect.stringMatching(/^\.env:2: (?!.*sword)/)]);
  },
);

test.each([
  ['', 'Image=docker.io/library/web:1\n'],
  ['', '[X-Compose]\nImageCheck=yes\nService=web\n'],
  ['!!merge <<: { user: a }', '--user=a'],
  ['healthcheck: { disable: false, retries: 9 }', 'HealthRetries=9'],
  ['ports: [5432]', 'PublishPort=127.0.0.1::5432'],
  ['restart: on-failure', 'RemainAfterExit=yes'],
  ['user: "1000"', 'ip_unprivileged_port_start=0'],
  ['volumes: [./.config:/c]', 'Volume=p_dir--config:/c'],
  ['container_name: site', 'alias=web,alias=site'],
  ['environment: { A: a b%$$ }', 'Environment="A=a b%%$$"'],
  [`command: a "b c" '' d\\ e`, 'Exec=a "b c" ${COMPOSE_EMPTY} "d e"'],
  ['entrypoint: []', 'PodmanArgs=--entrypoint=\n'],
  ['healthcheck: { test: [CMD, /up] }', 'HealthCmd=CMD /up'],
  ['healthcheck: { test: a || b }', 'HealthCmd=["/bin/sh","-c","a || b"]'],
  ['healthcheck: { test: a, start_period: 1m, interval: 1s }', 'Check=container\nCheckStartSec=94'],
  [
    'deploy: { resources: { limits: { memory: 1.5gb, cpus: 0.5 } } }',
    'MemoryMax=1.5G\nCPUQuota=50%',
  ],
  ['ports: [5353:53/udp]', 'PublicPorts=5353/udp'],
  ['ports: [{ host_ip: "::1", published: 81, target: 80 }]', 'PublishPort=[::1]:81:80'],
  ['volumes: [/var/a-b]', 'Volume=p_web--var--a_2db:/var/a-b'],
  ['volumes: [./data/:/data]', 'Volume=p_dir-data:/data'],
  ['volumes: [./a.conf:/a]', 'Volume=./a.conf:/a:ro'],
  ['volumes: [./data:/a, ./data:/b:ro]', 'Volume=p_dir-data:/b:ro'],
  ['x-muster: { Route: [a.test 80, b.test] }', 'Route=a.test\nRoute=b.test'],
])('%j gives %j', (line, option) => {
  expect(read(web(line))).toMatchObject({ problems: [], web: expect.stringContaining(option) });
});

test.each([
  ['enviroment: []', 'did you mean environment?'],
  ['constructor: 1', 'is not supported'],
  ['image: other', 'image is in line 3 already'],
  ['user: $API_KEY', 'the variable API_KEY is not set'],
  ['environment: [DB_PASSWORD=a$b]', 'the variable b is not set'],
  ['volumes: [$ROOT/db:/db]', 'the variable ROOT is not set'],
  ['x-muster: { RouteAllow: $OFFICE }', 'the variable OFFICE is not set'],
  ['extends: web', 'extend each other'],
  ['extends: other', 'has no service other'],
  ['extends: { file: b.yaml, service: a }', 'b.yaml does not exist'],
  ['ports: [80:80]\n    scale: 2', 'replicas cannot share port 80'],
  ['user: ${WHO', 'write a variable as'],
  ['user: *who', 'no anchor of this name'],
  ['user: &a [*a]', 'an anchor contains itself'],
  ['command: a && b', 'no shell runs this command'],
  ['env_file: a.env', 'a.env does not exist'],
  ["ports: ['0.0.0.0::6379']", 'reach Redis at a random port'],
  ['ports: [70000:80]', 'is no port'],
  ['volumes: [data:/data]', 'data is not defined'],
  ['volumes: [./full:/data]', './full is writable and has files'],
  ['volumes: [./full/file:/data]', 'is no folder'],
  ['volumes: [./a:/a, ./a/b:/b:ro]', 'overlaps with ./a/b'],
  ['volumes: [/run/docker.sock:/s]', 'no Docker to control'],
  ['volumes: [./db.sqlite:/db]', 'is no folder'],
  ['tmpfs: /x:uid=1', 'mode=1777'],
  ['depends_on: [db]', 'there is no service db'],
  ['depends_on: [web]', 'wait for each other'],
  ['deploy: { replicas: many }', 'from 0 to 99'],
  ['x-muster: { Route: a.test }', 'routes need one port'],
  ['x-muster: { Check: "/\\n[Service]" }', 'remove the line break'],
])('%j is refused', (line, text) => {
  const { problems } = read(web(line), { 'full/file': '' });
  expect(problems).toEqual([expect.stringContaining(text)]);
  expect(problems[0]).toMatch(/^compose.yaml:4: /);
});

test('all refusals come at once, and keys without an effect only warn', () => {
  const found = read(
    web('gpus: all', 'logging: {}', 'ports: [a, b]', 'environment: [KEY=$A, B=$KEY]'),
  );
  expect(found.problems.map((each) => each.split(':')[1])).toEqual(['4', '6', '6', '7', '7']);
  expect(found.warnings).toEqual(['compose.yaml:5: this key has no effect in muster']);
});

test('anchors that multiply are refused', () => {
  const levels = Array.from({ length: 30 }, (_, i) => `x-${i + 1}: &a${i + 1} [*a${i}, *a${i}]`);
  expect(read(['x-0: &a0 a', ...levels, web()].join('\n')).problems.join()).toContain('too large');
});

test('an override file merges mappings and lists, and replaces commands and mounts', () => {
  const base = ['environment: [A=1, B=$UNSET]', 'command: [a]', 'volumes: [/a:/x]', 'ports: [1:1]'];
  const later = ['environment: { B: 2 }', 'command: [b]', 'volumes: [/b:/x]', 'ports: [1:1, 2:2]'];
  const merged = read(web(...base, 'user: a', 'dns: a'), {
    'compose.override.yaml': web(...later, 'user: !reset null', 'dns: !override [b]'),
  });
  const values = ['Environment', 'Exec', 'Volume', 'PublishPort', 'PodmanArgs'].flatMap((name) =>
    optionValues(parseUnitFile(merged.web), 'Container', name),
  );
  expect(merged.problems).toEqual([]);
  expect(values).toEqual(['A=1', 'B=2', 'b', '/b:/x', '1:1', '2:2', '--dns=b']);
});

test('a service of another profile needs none of its variables', () => {
  const text = `${web()}\n  tool: { image: $TOOL, profiles: [tools] }`;
  expect(read(text)).toMatchObject({ problems: [], names: ['p-compose.target', 'p-web.service'] });
  const options = { profile: ['tools'], environment: { TOOL: 'a' } };
  expect(read(text, {}, options).names).toContain('p-tool.service');
});

test.each([
  'environment: [A]',
  'environment: { B: x$A }',
  'env_file: .env',
  'command: a $A',
  'entrypoint: [a, $A]',
  'healthcheck: { test: a $A }',
])('%j keeps the value out of the unit, which changes with it', (line) => {
  const found = read(web(line), { '.env': 'A=sword' });
  expect(found.web + found.target).not.toContain('sword');
  expect(found.secrets).toEqual([expect.stringContaining('sword')]);
  expect(read(web(line), { '.env': '\uFEFFA="sword"\r\n' }).web).toBe(found.web);
  expect(read(web(line), { '.env': 'A=other' }).web).not.toBe(found.web);
});

test('a route replaces the port, and only a service without data gets blue-green updates', () => {
  const routed = ['ports: [3000:80]', 'x-muster: { Route: a.test }'];
  const plain = read(web(...routed));
  expect(plain.web).toMatch(/PublishPort=\$\{PORT\}:80.*RouteReuse=yes.*Strategy=blue-green/s);
  expect(plain.web + plain.target).not.toMatch(/3000|Sticky/);
  const withData = read(web(...routed, 'volumes: [/data]'));
  expect(withData.web).not.toContain('Strategy');
  expect(withData.target).toContain('Sticky=yes');
  expect(withData.warnings).toEqual([expect.stringContaining('restart it in place')]);
});

describe('the ports of databases', () => {
  const publicPorts = (text: string): string =>
    firewallPortsOf('p-web.service', text)
      .open.map(({ port }) => port)
      .join(' ');
  const after = (stored: string, ...lines: string[]): string =>
    read(web(...lines), {}, { deployed: new Map([['p-web.service', parseUnitFile(stored)]]) }).web;

  test.each([
    ['web:1', 'ports: [80:80, 15432:5432, 11211:11211/udp]', '80'],
    ['web:1', 'ports: [5432:80]', '5432'],
    ['redis:8', 'ports: [7000:7000]', ''],
    ['registry.test:5000/a/mariadb:11@sha256:00', 'ports: [7000:7000]', ''],
    ['mongo-express', 'ports: [8081:8081]', '8081'],
    ['postgres', 'ports: [5432:5432], x-muster: { PublicPorts: 5432 }', '5432'],
    ['owncloud/ocis:7', 'ports: [9200:9200]', '9200'],
  ])('%s with %s has the public ports %j', (image, lines, ports) => {
    const found = read(`services: { web: { image: '${image}', ${lines} } }`);
    expect([found.problems, publicPorts(found.web)]).toEqual([[], ports]);
  });

  test('one that 0.7.0 has opened stays open until the file decides, without a restart', () => {
    const ports = 'ports: [5432:5432]';
    const stored = read(web('ports: [5432:80]')).web.replace('5432:80', '5432:5432');
    expect(after(stored, ports)).toBe(stored);
    expect(publicPorts(after(stored, "ports: ['0.0.0.0:5432:5432', 6379:6379]"))).toBe('5432');

    for (const choice of ['', '5432']) {
      const decided = after(stored, ports, `x-muster: { PublicPorts: '${choice}' }`);
      expect(publicPorts(decided)).toBe(choice);
      expect(needsRestart(parseUnitFile(stored), parseUnitFile(decided))).toBe(false);
      expect(publicPorts(after(decided, ports))).toBe('');
    }
  });
});

test('sync refuses a build', () => {
  const text = web('build: .');
  expect(read(text, {}, { buildMode: 'refuse' }).problems.join()).toContain('sync builds nothing');
});

test('no value adds a line to a unit, or swallows one', async () => {
  const unit = fc.constantFrom('\n', '\r', '\\', '"', "'", ' ', '%', '$$', '#', '[X]', 'Evil=1');
  const keysOf = (text: string) => parseUnitFile(text).options.map((o) => `${o.section} ${o.name}`);
  const services = (text: string) =>
    [
      { command: [text], entrypoint: [text], user: text, healthcheck: { test: text } },
      { environment: { A: text } },
      { environment: { [text]: 'a' } },
      { volumes: [`/${text}:/${text}`] },
      { image: text },
      { 'x-muster': { Check: text } },
    ].map((keys) => read(JSON.stringify({ services: { web: { image: 'a', ...keys } } })));
  const usual = services('a');
  const property = fc.property(fc.string({ unit }), (text) =>
    services(`a${text}`).every(
      (found, i) =>
        found.problems.length > 0 ||
        keysOf(found.web).join() === keysOf(usual[i]?.web ?? '').join(),
    ),
  );
  await fc.assert(property, { numRuns: 50 });
});

test.each([
  ['user: ${A:-default}', 'user: ${A:-default}', /A, which is missing or empty/],
  ['user: $A', 'user: other', /^$/],
  ['volumes: [./a:/a]', 'volumes: [./b:/a]', /p_dir-a any more, and p_dir-b is new/],
  ['volumes: [./a:/a]', '', /p_dir-a any more/],
  ['volumes: [./a:/a, ./b:/b]', 'volumes: [./a:/a]', /^$/],
  ['volumes: [./a:/a:ro]', 'volumes: [./a:/a]', /would become an empty volume/],
])('after %j, %j with an empty variable loses %s', (before, after, loss) => {
  const target = parseUnitFile(read(web(before), { '.env': 'A=a' }).target);
  expect(findLosses(target, read(web(after), { '.env': 'A=' }).translation).join()).toMatch(loss);
});

test('an unset variable is empty, with a warning', () => {
  expect(read(web('environment: [MAIL=$MAIL]'))).toMatchObject({
    web: expect.stringContaining('Environment=MAIL=\n'),
    warnings: ['compose.yaml:4: the variable MAIL is not set, so it is empty'],
  });
});

test.each([
  ['./init:/docker-entrypoint-initdb.d', 'init/a.sql', true],
  ['./settings.py:/a.py', 'settings.py', true],
  ['./rules:/etc/rules', 'rules/a/b.yml', true],
  ['./rules:/etc/rules:rw', 'rules/a.yml', false],
  ['./data:/etc/app', 'data/a.conf', false],
  ['./config:/etc/a', 'config/a/app.db', false],
  ['./config:/etc/a', 'config/secrets.yaml', false],
  ['./config:/config', 'config/a.yaml', false],
  ['./photos:/srv', 'photos/a.jpg', false],
])('%s with %s is shipped: %s', (mount, file, isShipped) => {
  const found = read(web(`volumes: [${mount}]`), { [file]: 'a' });
  expect(found.web.includes(`Volume=${mount}:ro`)).toBe(isShipped);
  expect(found.problems).toHaveLength(isShipped ? 0 : 1);
});

test('extends and include keep the paths and variables of their files', () => {
  const found = read(
    `include: [db/compose.yaml]\n${web('extends: { file: base/a.yaml, service: b }', 'environment: [B=2]')}`,
    {
      'base/a.yaml':
        'services: { a: { environment: [A=1, B=1] }, b: { extends: a, volumes: [./a.conf:/a] } }',
      'db/compose.yaml':
        'services: { db: { image: "db:$TAG", environment: [TAG], env_file: a.env } }',
      'db/.env': 'TAG=16',
      'db/a.env': 'C=3',
    },
  );
  expect(found).toMatchObject({ problems: [], secrets: ['C=3\nTAG=16\n'] });
  expect(found.web).toContain('Volume=./base/a.conf:/a:ro\nEnvironment=A=1\nEnvironment=B=2\n');
});

test.each([
  ['include: [compose.yaml]', 'include each other'],
  ['services: { web: { image: other } }', 'also defines web'],
])('an included file with %j is refused', (text, problem) => {
  expect(read(`include: [b.yaml]\n${web()}`, { 'b.yaml': text }).problems.join()).toContain(
    problem,
  );
});

test('replicas are instances, and a dependent waits for each', () => {
  const found = read(`${web('depends_on: [app]')}\n  app: { image: a, scale: 2, volumes: [/a] }`);
  expect(found.names).toEqual(expect.arrayContaining(['p-app@.service', 'p-app@2.service']));
  expect(found.web).toContain('After=p-app@1.service\nAfter=p-app@2.service');
  expect(found.target).toContain('Data=p_app.1--a\nData=p_app.2--a');
});

test("an image's volume stays without the image, and PostgreSQL's new path is refused", () => {
  const withImage = (path: string) => ({ imageVolumes: new Map([['web', [path]]]) });
  const first = read(web(), {}, withImage('/var/lib/postgresql/data'));
  const deployed = new Map([['p-web.service', parseUnitFile(first.web)]]);
  expect(first.target).toContain('Data=p_web--var--lib--postgresql--data');
  expect(read(web(), {}, { deployed }).web).toBe(first.web);
  const { problems } = read(web(), {}, { deployed, ...withImage('/var/lib/postgresql') });
  expect(problems.join()).toContain('would ignore the data');
});
