import { checkEnvironmentFile } from './environment-file.ts';

const check = (text: string) => checkEnvironmentFile(Buffer.from(text, 'latin1'));

test.each([
  'A=1\r\n\r\n  # B=2\r\n; note\r\nC = two words \r\nD=',
  "A='x\nexport B=\\n ${C} # d'\n",
  'A="x\ny \\" \\\\n \\${B} # c"',
  'A={"a": "it\'s"}\nB=#fff\nC=https://a.example/#b\nD=$2b$10$AB.c',
  '\xef\xbb\xbf# caf\xe9\nA=voil\xc3\xa0',
])('%j arrives as it is meant', (text) => {
  expect(check(text)).toEqual([]);
});

test.each([
  ['export A=hunter2', 'A', '"export"', true],
  ['\xef\xbb\xbfA=hunter2', 'A', 'byte order mark', true],
  ['a.b=hunter2', 'a.b', 'no valid name', true],
  ['2FA=hunter2', '2FA', 'no valid name', true],
  ['A: hunter2=x', null, 'no valid name', true],
  ['hunter2-x==', null, 'no valid name', true],
  ['A=hunter2\xe9', 'A', 'not UTF-8', true],
  ['A\0=\0', null, 'UTF-16', false],
  ['hunter2', null, 'no "="', false],
  ['# C:\\\nA=1', null, 'next line', false],
  ['A="hunter2\nexport B=1', 'A', 'not closed', false],
  ['A=hunter2 # old', 'A', 'comment', false],
  ['A="hunter2" # old', 'A', 'comment', false],
  ['A="{"hunter2":1}"', 'A', 'closing quote', false],
  ['A=hunter2\\x', 'A', 'backslash that', false],
  ['A="hunter2\\nx"', 'A', 'line break', false],
  ['A=`hunter2`', 'A', 'backticks', false],
  ['A="hunter2${B}"', 'A', 'not expand', false],
])('%j is reported without its value', (text, variable, problem, isLogged) => {
  const findings = check(`FIRST="a\nb"\r\n\n${text}\n`);
  expect(findings).toEqual([
    { line: 4, variable, problem: expect.stringContaining(problem), isLogged },
  ]);
  expect(JSON.stringify(findings)).not.toContain('hunter2');
});

test.each(['\\a', '""', ' ', 'a'])('a value of the largest size may repeat %j', (piece) => {
  const text = `A="${piece.repeat(500_000)}"\nexport B=1`;
  expect(check(text).at(-1)).toMatchObject({ line: 2, isLogged: true });
});
