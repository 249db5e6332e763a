import { defeatedSettings } from './overrides.ts';
import { parseUnitFile } from '../unit-file/parser.ts';

const service = (lines: string) => parseUnitFile(`[Service]\n${lines}\n`);

test.each([
  ['Nice=1', 'Nice=2', 'Nice=1', ['Nice=']],
  ['', 'MemoryMax=2G', 'MemoryMax=1073741824', ['MemoryMax=']],
  ['User=a', '', 'User=a', ['User=']],
  ['Nice=1', 'Nice=2', 'Nice=2', []],
  ['Nice=1\nUser=a', 'Nice=1\nUser=b', 'Nice=5', []],
  ['Environment=A=1 B=1', 'Environment=A=2 B=1', 'Environment="A=1"', ['Environment=A']],
  ['Environment=A=1 B=1', 'Environment=A=2 B=1', 'Environment=B=5', []],
  ['Environment=A=1', 'Environment=A=2', 'Environment=', ['Environment=A']],
  ['ExecStartPre=/a', 'ExecStartPre=/b', 'ExecStartPre=/c', []],
  ['ExecStart=/a', 'ExecStart=/b', 'ExecStart=\nExecStart=/a', ['ExecStart=']],
  ['ExecStart=/a', 'ExecStart=/b', 'ExecStart=\nExecStart=/b', []],
  ['[Unit]\nAfter=a.target', '[Unit]\nAfter=b.target', '[Unit]\nAfter=', []],
  ['[Container]\nImage=a', '[Container]\nImage=b', 'ExecStart=\nExecStart=/a', ['ExecStart=']],
])('from %j to %j, the drop-in %j defeats %j', (before, after, dropIn, expected) => {
  expect(defeatedSettings(service(before), service(after), service(dropIn))).toEqual(expected);
});
