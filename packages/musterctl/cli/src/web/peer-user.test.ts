import { findUidInProcNetTcp } from './peer-user.ts';

const connection = { remoteAddress: '127.0.0.1', remotePort: 0xc001, localPort: 0x1f90 };
const mapped = '0000000000000000FFFF00000100007F';
const ourEnd = '0: 0100007F:1F90 0100007F:C001 01 0:0 00:0 0 1000 0 77';

test.each([
  ['an IPv4 socket', '0100007F:C001 0100007F:1F90 01 0:0 00:0 0 1001 0 78', 1001],
  ['an IPv6 socket', `${mapped}:C001 ${mapped}:1F90 01 0:0 00:0 0 1002 0 78`, 1002],
  [
    'a closed socket, which Linux lists as root',
    '0100007F:C001 0100007F:1F90 05 0:0 00:0 0 0 0 0',
    null,
  ],
  ['the same port of another address', '0200007F:C001 0100007F:1F90 01 0:0 00:0 0 1000 0 78', null],
  ['a connection to another port', '0100007F:C001 0100007F:0016 01 0:0 00:0 0 1000 0 78', null],
])('the user of %s', (_, row, user) => {
  expect(findUidInProcNetTcp(`${ourEnd}\n  1: ${row}\n`, connection)).toBe(user);
});
