import { reserveOfDisk } from './capacity.ts';

test.each([
  [1000, 50],
  [40, 2],
  [4000, 50],
])('with 50 of 1000 reserved, a disk of %i keeps %i free', (bytes, expected) => {
  const reserved = { cpus: 0, memoryBytes: 0, diskBytes: 50 };
  expect(reserveOfDisk({ diskBytes: 1000, reserved }, bytes)).toBe(expected);
});
