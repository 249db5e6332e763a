import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { checkUnitFile } from './lint/check-unit-file.ts';
import { reservedNameProblem } from './unit-file/reserved-names.ts';
import { parseUnitFile } from './unit-file/parser.ts';
import { checkUnitName } from './unit-file/unit-name.ts';
import { quadletUnitName } from './quadlet/file-names.ts';

const directory = join(import.meta.dirname, '../../../units');
const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) =>
  /\.(?!(?:md|ya?ml|d|conf|mjs|json|css|sql|sh|py)$)\w+$/.test(name),
);

test.each(names)('the example %s has no problems or warnings, also as an instance', (name) => {
  const text = readFileSync(join(directory, name), 'utf8');
  for (const file of [name, name.replace('@.', '@1.')].map((path) => basename(path))) {
    const unit = quadletUnitName(file) ?? file;
    expect([checkUnitName(unit), reservedNameProblem(unit)]).toEqual([null, null]);
    expect(checkUnitFile(parseUnitFile(text), unit)).toEqual({
      problems: [],
      warnings: [],
      systemdRefusals: [],
    });
  }
});

test.each(names)('the example %s begins with a comment that says what it shows', (name) => {
  expect(readFileSync(join(directory, name), 'utf8')).toMatch(/^# \w/);
});
