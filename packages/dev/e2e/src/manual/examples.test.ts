import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { Command } from 'commander';
import { checkUnitFile } from '@muster/core/lint/check-unit-file';
import { unknownOptionWarnings } from '@muster/core/options/requirements';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import { verbSynonyms } from '../../../../musterctl/cli-base/src/args/habits.ts';
import { createCommandContext } from '../../../../musterctl/cli-base/src/connection/create-context.ts';
import { openTerminal } from '../../../../musterctl/cli-base/src/output/terminal.ts';
import { defineProgram } from '../../../../musterctl/cli/src/program.ts';

const repository = path.resolve(import.meta.dirname, '../../../../..');
const read = (file: string): string => readFileSync(path.join(repository, file), 'utf8');
const pages = readdirSync(path.join(repository, 'docs'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.md') && !name.includes('/generated/'))
  .map((name) => `docs/${name}`)
  .concat('README.md');

function blocksOf(page: string, language: string): string[] {
  const fence = new RegExp(`^ *\`\`\`(?:${language})\\n([\\s\\S]*?)^ *\`\`\`$`, 'gm');
  return [...read(page).matchAll(fence)].map(([, text = '']) => text);
}

test('a blue-green update of the shop fits on one machine with two CPUs', () => {
  const percentOf = (file: string): number =>
    Number(/^CPUQuota=(\d+)%$/m.exec(read(`units/shop/${file}`))?.[1]);
  const instances = Number(/shop-web@: (\d+)/.exec(read('units/shop/muster.yaml'))?.[1]);
  const total = readdirSync(path.join(repository, 'units/shop'))
    .filter((file) => file.endsWith('.service'))
    .map((file) => percentOf(file) * (file === 'shop-web@.service' ? 2 * instances : 1))
    .reduce((sum, percent) => sum + percent);
  expect(total).toBeLessThan(200);
});

test("the shop's staging layer leaves that room to production", () => {
  const services = readdirSync(path.join(repository, 'units/shop')).filter((file) =>
    file.endsWith('.service'),
  );
  for (const service of services)
    expect(read(`units/shop/staging/${service}.d/staging.conf`)).toContain('CPUReservation=0\n');
  expect(services).toHaveLength(5);
});

test("the README's figures are those of the performance page, rounded to two digits", () => {
  const comparisonIn = (page: string): string[][] => {
    const tables = read(page).matchAll(/^\|[^|]+\| muster +\| Nomad .*\n.*\n((?:\|.*\n)+)/gm);
    const rows = [...tables].flatMap(([, body = '']) => body.trim().split('\n'));
    return rows.map((row) => row.split(/ *\| */).slice(1, -1));
  };
  const twoDigits = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 });
  const round = (cell: string): string =>
    cell.replace(/\d+(?:[,.]\d+)*/g, (figure) =>
      twoDigits.format(Number(figure.replaceAll(',', ''))),
    );
  const rounded = comparisonIn('docs/reference/performance.md').map((row) =>
    row.map((cell, column) => (column === 0 ? cell : round(cell))),
  );
  expect(comparisonIn('README.md')).not.toEqual([]);
  expect(rounded).toEqual(expect.arrayContaining(comparisonIn('README.md')));
});

test('muster accepts each unit file of the manual', () => {
  const units = pages.flatMap((page) =>
    blocksOf(page, 'ini').flatMap((text) => {
      const [, name] = /^# (?:\S+\/)?(\S+\.(?:service|timer|socket))\n/.exec(text) ?? [];
      return name === undefined ? [] : [{ page, name, file: parseUnitFile(text) }];
    }),
  );
  expect(units.length).toBeGreaterThan(10);
  const problems = units.flatMap(({ page, name, file }) =>
    [...checkUnitFile(file, name).problems, ...unknownOptionWarnings(file)].map(
      (problem) => `${page}: ${name}: ${problem}`,
    ),
  );
  expect(problems).toEqual([]);
});

test('each command of the manual has a verb and options that musterctl knows', async () => {
  const program = new Command();
  const terminal = openTerminal(process.stdout, process.stderr, {});
  const given = { terminal, environment: {}, programName: 'musterctl' } as const;
  await defineProgram(program, createCommandContext(program, given));
  const flagsOf = ({ options, commands }: Command): (string | undefined)[] => [
    ...options.map(({ long }) => long),
    ...commands.flatMap(flagsOf),
  ];
  const commands = pages.flatMap((page) => {
    const code = [
      ...blocksOf(page, 'sh|shellsession|console'),
      ...(read(page).match(/`musterctl [^`\n]+`/g) ?? []),
    ].join('\n');
    // The text after ` -- ` is the command of `run` or `ssh`.
    const found = code.matchAll(/\bmusterctl ([a-z][\w-]*)((?:(?! -- | #)[^\n|;&`)])*)/g);
    return [...found].map(([, verb = '', rest = '']) => ({ page, verb, rest }));
  });
  expect(commands.length).toBeGreaterThan(200);
  const unknown = commands.flatMap(({ page, verb, rest }) => {
    const [name] = verbSynonyms.get(verb) ?? [verb];
    const command = program.commands.find((each) =>
      [each.name(), ...each.aliases()].includes(name),
    );
    if (command === undefined) return verb === 'help' ? [] : [`${page}: ${verb}`];
    const known = new Set([
      '--help',
      ...program.options.map(({ long }) => long),
      ...flagsOf(command),
    ]);
    // Options in quotes belong to another program's command.
    const options = rest.replace(/'[^']*'/g, '').match(/(?<= )--[a-z][\w-]*/g) ?? [];
    return options.filter((each) => !known.has(each)).map((each) => `${page}: ${verb} ${each}`);
  });
  expect(unknown).toEqual([]);
});
