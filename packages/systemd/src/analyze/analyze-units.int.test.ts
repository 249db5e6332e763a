import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { analyzeUnits, lintCacheKey } from './analyze-units.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-analyze-'));
});
afterEach(() => rm(directory, { recursive: true }));

const analyze = (files: Readonly<Record<string, string>>, program?: string) =>
  analyzeUnits(new Map(Object.entries(files)), {
    path: process.env['PATH'],
    limitMs: 20_000,
    directory,
    ...(program === undefined ? {} : { program }),
  });

const service = '[Service]\nExecStart=/bin/true\n';

const at = (line: number, text: RegExp): object => ({ line, message: expect.stringMatching(text) });
const refusal = (text: RegExp): object => ({
  line: null,
  message: expect.stringMatching(text),
  isRefusal: true,
});

test.each<[string, string, string, object[]]>([
  ['a misspelt option', 'a.service', `${service}RestratSec=5\n`, [at(3, /RestratSec/)]],
  ['a misspelt value', 'a.service', `${service}Restart=allways\n`, [at(3, /allways/)]],
  [
    'an unclosed quote',
    'a.service',
    '[Service]\nExecStart=/bin/echo "a\n',
    [at(2, /quot/i), refusal(/bad setting/)],
  ],
  [
    'an invalid date',
    'a.timer',
    '[Timer]\nOnCalendar=every day at 3\n',
    [at(2, /every day/), refusal(/lacks value/)],
  ],
  ['a mount of another name', 'a.mount', '[Mount]\nWhat=/dev/sda\nWhere=/b\n', [refusal(/Where=/)]],
  ['an option of a template', 'a@.service', `${service}Nope=1\n`, [at(3, /Nope/)]],
])('%s is found', async (_, unit, text, findings) => {
  const found = await analyze({ [unit]: text, 'good.service': service });
  expect([...found.keys()]).toEqual([unit]);
  expect(found.get(unit)).toEqual(findings);
  expect(await readdir(directory)).toEqual([]);
});

test('what exists only on a machine is not reported as missing', async () => {
  const text = `[Unit]
Requires=db.service
After=db.service
OnFailure=alert@%n.service
[Service]
ExecStart=/opt/app/bin/app
User=app
EnvironmentFile=/etc/app.env
[X-Fleet]
MachineOf=db.service
[Install]
WantedBy=multi-user.target
`;
  const socket = '[Socket]\nListenStream=80\nAccept=yes\n';
  const timer = '[Timer]\nOnCalendar=daily\n';
  expect(
    await analyze({ 'a.service': text, 'b.socket': socket, 'c.timer': timer, 'd/e': 'x' }),
  ).toEqual(new Map());
});

test('instances of one template share their findings', async () => {
  const text = `${service}Nope=1\n`;
  const found = await analyze({ 'a@1.service': text, 'a@2.service': text });
  expect([...found.keys()]).toEqual(['a@1.service', 'a@2.service']);
});

test('services with the same text share their findings, unless the text depends on the name', async () => {
  expect(lintCacheKey('a.service', service)).toBe(lintCacheKey('b.service', service));
  const text = `${service}Nope=1\n`;
  const found = await analyze({ 'a.service': text, 'b.service': text });
  expect([...found.keys()]).toEqual(['a.service', 'b.service']);
  for (const dependent of ['After=a.service\n', 'Documentation=man:%N\n']) {
    const other = `[Unit]\n${dependent}${service}`;
    expect(lintCacheKey('a.service', other)).not.toBe(lintCacheKey('b.service', other));
  }
});

test('without the program there are no findings and no files left', async () => {
  expect(await analyze({ 'a.service': 'Nope=1\n' }, '/no/systemd-analyze')).toEqual(new Map());
  expect(await readdir(directory)).toEqual([]);
});

test('what travels with a unit need not be here, and later lines keep their numbers', async () => {
  const paths = 'EnvironmentFile=-a.env\nLoadCredential=a:../a\nRootDirectory=./root';
  const text = `[Service]\nExecStart=/opt/shop/web\n${paths}\nNope=1\n[X-Fleet]\nFiles=a:/opt/shop\n`;
  expect((await analyze({ 'a.service': text })).get('a.service')).toEqual([at(6, /Nope/)]);
});
