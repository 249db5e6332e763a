import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readSystemDetails } from './system-details.ts';

const root = mkdtempSync(join(tmpdir(), 'muster-details-'));
afterAll(() => rmSync(root, { recursive: true }));

test('the last upgrade is found after a rotation, without installations and undone upgrades', async () => {
  expect(await readSystemDetails(root)).toEqual({ system: null, upgradedAt: null });
  for (const path of ['etc', 'var/log', 'var/lib/dpkg'])
    mkdirSync(join(root, path), { recursive: true });
  writeFileSync(`${root}/etc/os-release`, 'PRETTY_NAME="Debian 13"\nID=debian\n');
  writeFileSync(
    `${root}/var/log/dpkg.log.1`,
    '2026-03-01 02:00:00 upgrade a:all 1 2\n2026-03-08 02:00:05 upgrade a:all 2 2.1\n',
  );
  writeFileSync(
    `${root}/var/log/dpkg.log`,
    '2026-04-01 09:00:00 install b:all <none> 1\n2026-04-02 09:00:00 upgrade b:all 1 1\n2026-04-03 02:00:00 upgrade a:all 2.1 3\n',
  );
  writeFileSync(
    `${root}/var/lib/dpkg/status`,
    'Package: a\nArchitecture: all\nVersion: 2.1\n\nPackage: b\nVersion: 1\n',
  );
  const upgradedAt = new Date(2026, 2, 8, 2, 0, 5).getTime();
  expect(await readSystemDetails(root)).toEqual({ system: 'Debian 13', upgradedAt });
});
