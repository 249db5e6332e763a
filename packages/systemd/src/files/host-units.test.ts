import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hostUnitConflict } from './host-units.ts';

const root = mkdtempSync(join(tmpdir(), 'muster-host-units-'));
afterAll(() => rmSync(root, { recursive: true }));

test('units of the host are found among many names, also those that it has just got', async () => {
  const directories = [join(root, 'missing'), root];
  const names = [...Array.from({ length: 20 }, (_, i) => `u${i}.service`), 'web@1.service'];
  const taken = async () => names.filter((name) => hostUnitConflict(name, directories) !== null);
  expect(await taken()).toEqual([]);
  symlinkSync('/dev/null', join(root, 'u15.service'));
  writeFileSync(join(root, 'web@.service'), '[Service]\n');
  expect(await taken()).toEqual(['u15.service', 'web@1.service']);
});
