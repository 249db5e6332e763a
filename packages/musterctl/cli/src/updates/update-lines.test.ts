import { osUpdateReasonText } from './update-lines.ts';

const unwell = {
  machine: 'm1',
  hostname: null,
  bootId: null,
  group: 'default',
  task: 'reboot',
  state: 'checking',
  since: null,
  version: null,
  nextVersion: null,
  moved: 0,
  of: 0,
  problem: 'not well: a is down',
  ailment: 'a is down',
} as const;

test.each([
  ['a is down', 'not well: a is down'],
  ['b is down', 'not well: a is down; b is down'],
])('a machine that waits because %s does not repeat its problem', (why, text) => {
  expect(osUpdateReasonText({ ...unwell, why }, (id) => id)).toBe(text);
});
