import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import { noUserManagerReason, startUserManager } from '@muster/systemd/testing/user-manager';
import type { UserManager } from '@muster/systemd/testing/user-manager';
import { writeFiles } from '../testing/write-files.ts';
import type { Files } from '../testing/write-files.ts';
import { readUnitDirectories } from './read-directory.ts';

const reason = noUserManagerReason();
const start = '[Service]\nExecStart=/bin/true\n';
const mark = (word: string): string => `[Service]\nExecStartPre=/bin/echo ${word}\n`;

const lower: Files = {
  'lists.service': `[Unit]\nAfter=a.service\n${start}Environment=A=1\nNice=1\n`,
  'lists.service.d/1.conf': '[Service]\nExecStart=\nExecStart=/bin/false\nEnvironment=\nNice=2',
  'lists.service.d/2.conf': '[Service]\nEnvironment=B=2\n[Unit]\nAfter=\nAfter=b.service\n',
  'ends.service': `${start}Environment=A=1 \\`,
  'ends.service.d/1.conf': '\uFEFF[Unit]\r\nDescription=a \\\r\n# b\r\n c\r\n',
  'web@.service': start,
  'web@1.service': '-> web@.service',
  'web@2.service': `${start}Nice=2\n`,
  'web@.service.d/9.conf': mark('9'),
  'web@.service.d/a.conf': mark('a of the template'),
  'web@1.service.d/a.conf': mark('a of the instance'),
  'web@1.service.d/b.conf': mark('b of the instance'),
  'web@.service.d/masked.conf': mark('masked'),
  'web@.service.d/emptied.conf': mark('emptied'),
  'web@.service.d/.hidden.conf': mark('hidden'),
};
const upper: Files = {
  'web@.service': `${start}Nice=3\n`,
  'web@.service.d/10.conf': mark('10'),
  'web@.service.d/Z.conf': mark('Z'),
  'web@.service.d/b.conf': mark('b of the later template'),
  'web@.service.d/masked.conf': '-> /dev/null',
  'web@.service.d/emptied.conf': '',
};

/** Returns the services of this system that have drop-ins. They are only loaded, never started. */
function systemUnits(): Files {
  const system = '/lib/systemd/system';
  const read = (name: string) => readFileSync(path.join(system, name));
  const files: Record<string, Files[string]> = {};
  for (const directory of readdirSync(system).filter((name) => name.endsWith('.service.d'))) {
    const unit = directory.slice(0, -2);
    const file = templateOf(unit) ?? unit;
    if (!existsSync(path.join(system, file)) || read(file).length === 0) continue;
    files[file] = read(file);
    if (unit.includes('@')) files[unit.replace('@.', '@1000.')] = `-> ${file}`;
    for (const name of readdirSync(path.join(system, directory))) {
      files[`${directory}/${name}`] = read(`${directory}/${name}`);
    }
  }
  return files;
}

(reason === null ? describe : describe.skip)(
  `with systemd${reason === null ? '' : `: ${reason}`}`,
  () => {
    let manager: UserManager;
    beforeEach(async () => {
      manager = await startUserManager();
    });
    afterEach(() => manager.stop());

    const systemctl = (...args: string[]): string =>
      execFileSync('systemctl', ['--user', ...args], { env: manager.env, encoding: 'utf8' });
    const aboutFiles = /^(?:FragmentPath|DropInPaths|UnitFile\w+|\w*Timestamp\w*|MemoryAvailable)=/;
    // systemd prints sets in an order that changes.
    const sets =
      /^(?:After|Before|Wants|Requires|Conflicts|\w+MountsFor|SystemCall\w+|IPAddress\w+|Restrict\w+)=/;

    function show(names: readonly string[]): string[][] {
      systemctl('daemon-reload');
      return names.map((name) =>
        systemctl('show', name)
          .split('\n')
          .filter((line) => !aboutFiles.test(line))
          .map((line) => (sets.test(line) ? line.split(/[= ~]/).sort().join(' ') : line)),
      );
    }

    test('the merged text means the same as the file and its drop-ins', async () => {
      const layers = [manager.usrDirectory, manager.unitDirectory];
      writeFiles(manager.usrDirectory, { ...systemUnits(), ...lower });
      writeFiles(manager.unitDirectory, upper);
      const { units } = await readUnitDirectories(layers);
      const names = units.map(({ name }) => name).filter((name) => !parseUnitName(name).isTemplate);
      expect(names).toEqual(expect.arrayContaining(['lists.service', 'web@1.service']));
      const separate = show(names);
      for (const properties of separate) expect(properties).toContain('LoadState=loaded');

      for (const layer of layers) rmSync(layer, { recursive: true });
      const merged = units.map((unit) => [unit.name, serializeUnitFile(unit)] as const);
      writeFiles(manager.unitDirectory, Object.fromEntries(merged));
      expect(show(names)).toEqual(separate);
      expect(systemctl('show', '-P', 'DropInPaths', 'web@1.service').trim()).toBe('');
    }, 30_000);
  },
);
