import { composeBootId } from './boot-id.ts';

test.each([
  ['no systemd, or one that does not count them', '', 'k'],
  ['no soft reboot: as an older musterd wrote it', '0', 'k'],
  ['one', '1', 'k+1'],
  ['ten', '10', 'k+10'],
])('the boot id with %s', (_, softReboots, id) => {
  expect(composeBootId('k', softReboots)).toBe(id);
});
