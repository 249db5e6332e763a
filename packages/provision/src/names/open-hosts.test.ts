import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openHostsFile } from './open-hosts.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-hosts-'));
});
afterEach(() => rm(directory, { recursive: true }));

test('a file with too many names of muster is refused', async () => {
  const path = join(directory, 'hosts');
  await writeFile(path, '::1 a.muster\n'.repeat(1_000_001));
  await expect(openHostsFile(path, 'O_RDONLY')).rejects.toThrow('more than 1000000 names');
});
