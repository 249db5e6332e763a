// lab: 100 s
// needs: curl haproxy postgresql
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { quote } from '@muster/lab/cluster';
import { Lab, testLabName, waitFor } from '@muster/lab/lab';
import { patternOf } from '../install/page-commands.ts';

// The commands of docs/start/getting-started.md run in order on this system, in a copy of the
// checkout. Each has to print the lines that the page shows.

jest.setTimeout(1_200_000);

const repository = path.resolve(import.meta.dirname, '../../../../..');
const read = (name: string): string => fs.readFileSync(path.join(repository, name), 'utf8');
const page = read('docs/start/getting-started.md');
const steps = [...page.matchAll(/^```shellsession\n(.*?)^```$/gms)]
  .flatMap(([, block = '']) => block.split(/^# /m).slice(1))
  .map((step) => step.trimEnd().split('\n'))
  .map(([command = '', ...lines]) => ({ command, lines }));
/** These commands only read, so they are repeated until the cluster has caught up. */
const reading = /^(?:curl http|musterctl (?:logs|status|explain|routes))/;

const lab = new Lab(testLabName('gs'));
/** A reader takes these values from earlier commands. */
const known = { port: '', machine: '', alias: '' };
let checkout: string;

beforeAll(() => {
  checkout = fs.mkdtempSync(path.join(tmpdir(), 'muster-start-'));
  for (const name of ['package.json', 'packaging', 'scripts', 'units'])
    fs.cpSync(path.join(repository, name), path.join(checkout, name), { recursive: true });
  fs.symlinkSync(path.join(repository, 'dist'), path.join(checkout, 'dist'));
  // The set-up has run before the tests, and must not build dist again while other labs use it.
  fs.writeFileSync(path.join(checkout, 'scripts/setup'), '#!/bin/sh\n');
});

afterAll(async () => {
  await lab.down();
  fs.rmSync(checkout, { recursive: true, force: true });
});

test('the page quotes the file of the web servers', () => {
  expect(read('units/shop/shop-web@.service')).toContain(/^```ini\n(.*?)^```$/ms.exec(page)?.[1]);
});

test('the commands do what the page says', async () => {
  for (const { command, lines } of steps) {
    if (command === 'npm run down') await expectIdempotentOrders();
    const probe = async () => {
      const { failed, output } = await run(command);
      learn(command, output);
      const mustFail = lines.some((line) => line.startsWith('error: '));
      const done = failed === mustFail && patternOf(lines.map(inThisLab)).test(output);
      return done ? { done, value: undefined } : { done, saw: output };
    };
    await waitFor(`the output of ${command}`, probe, reading.test(command) ? 120_000 : 0);
    if (command === 'npm run up') await expectHarmlessRepeat();
  }
  expect((await lab.status()).stands).toBe(false);
  expect(await run('curl http://shop.localhost:8080/up')).toMatchObject({ failed: true });
});

/** The page's later steps would also notice a further revision. */
async function expectHarmlessRepeat(): Promise<void> {
  const { output } = await run('npm run up');
  expect(output).toContain('shop-db-password is set already');
  expect(output).toContain('scripts/musterctl web');
  expect(output).toContain(inThisLab('http://shop.localhost:8080/'));
}

async function expectIdempotentOrders(): Promise<void> {
  // psql would interpret these signs if the shop did not escape them.
  const header = quote("Idempotency-Key: it's \\q `false` :product");
  const order = async (product: string): Promise<string> =>
    (await run(`curl -X POST -H ${header} http://shop.localhost:8080/orders?product=${product}`))
      .output;
  const first = await order('Honey');
  expect(first).toMatch(/^order \d+\n$/);
  expect(await order('Honey')).toBe(first);
  expect(await order('Coffee')).toBe('another order has this Idempotency-Key\n');
}

function learn(command: string, output: string): void {
  if (command.startsWith('alias ')) known.alias = command;
  if (command === 'npm run up') known.port = /localhost:(\d+)/.exec(output)?.[1] ?? '';
  if (command.endsWith('uname -n')) known.machine = /^\S+-(\d)$/m.exec(output)?.[1] ?? '';
}

function inThisLab(text: string): string {
  return text
    .replace(':8080', `:${known.port}`)
    .replace('muster-2', `${lab.name}-${known.machine}`)
    .replace(/(?<=lab \w+ )2/, known.machine)
    .replace(/^curl/, "curl -sS --noproxy '*' --max-time 30");
}

function run(command: string): Promise<{ failed: boolean; output: string }> {
  // A reader has a terminal, on which a plan shows its diffs.
  const typed = inThisLab(command).replace('musterctl plan', '$& --diff');
  const script = ['exec </dev/null 2>&1', known.alias, typed].join('\n');
  const env = {
    ...process.env,
    LAB_NAME: lab.name,
    LAB_SYSTEM: '',
    npm_config_update_notifier: 'false',
  };
  return new Promise((resolve) => {
    execFile(
      'bash',
      ['-O', 'expand_aliases', '-c', script],
      { cwd: checkout, env },
      (error, output) => resolve({ failed: error !== null, output }),
    );
  });
}
