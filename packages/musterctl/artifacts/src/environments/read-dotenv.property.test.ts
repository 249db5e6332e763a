import { parse } from 'dotenv';
import * as fc from 'fast-check';
import { mergeVariables, variableNamesIn } from '@muster/core/projects/project-variables';
import { checkEnvironmentFile } from '@muster/core/unit-file/environment-file';
import { readDotenv } from './read-dotenv.ts';

const signs = Array.from('\'"`\\#$%=:; \t\n\r\u00a0\u2028\ufeffü😀');
const piece = fc.constantFrom(...signs, 'a', 'n', '\\n', '\\"', ' # ', '${A}', '\nB=', 'export ');
const line = fc
  .tuple(
    fc.constantFrom('', '', ' ', 'export ', '# ', '\ufeff'),
    fc.constantFrom('A', 'B', 'c_1', 'export'),
    fc.constantFrom('=', '=', ' = ', ': '),
    fc.constantFrom('', '"', "'", '`'),
    fc.array(piece, { maxLength: 5 }),
    fc.constantFrom('\n', '\n', '\r\n', '\r', '\n\n', ' # "note"\n', ''),
  )
  .map(([start, name, sign, quote, pieces, end]) =>
    [start, name, sign, quote, ...pieces, quote, end].join(''),
  );

test('a file is refused, or gives the values of dotenv in a form that systemd accepts', async () => {
  const numRuns = 20_000;
  let accepted = 0;
  const property = fc.property(fc.array(line, { minLength: 1, maxLength: 4 }), (lines) => {
    const file = Buffer.from(lines.join(''));
    const { variables, refusal } = readDotenv(file);
    if (refusal !== undefined) return;
    accepted += 1;
    expect(Object.fromEntries(variables)).toEqual(parse(file));
    const { content } = mergeVariables(Buffer.alloc(0), variables);
    expect(checkEnvironmentFile(content)).toEqual([]);
    expect(variableNamesIn(content)).toEqual([...variables.keys()].sort());
    expect(mergeVariables(content, variables).content.equals(content)).toBe(true);
  });
  await fc.assert(property, { numRuns });
  expect(accepted).toBeGreaterThan(numRuns / 3);
});
