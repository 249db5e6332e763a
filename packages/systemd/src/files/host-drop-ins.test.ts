import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { findOverridingDropIns } from './host-drop-ins.ts';

const unit = 'shop-web@1.service';
const header = `# Written by muster, do not edit: it will be overwritten. sha1=${'0'.repeat(40)}\n`;

test.each([
  ['etc/systemd/system/shop-web@1.service.d/override.conf', true],
  ['run/systemd/system/shop-web@.service.d/a.conf', true],
  ['etc/systemd/system/shop-.service.d/a.conf', true],
  ['etc/systemd/system.control/shop-web@1.service.d/50-Nice.conf', true],
  ['run/systemd/system.control/shop-web@1.service.d/50-Nice.conf', true],
  ['etc/systemd/system/shop-web@2.service.d/a.conf', false],
  ['etc/systemd/system/shop-web@1.service.d/a.conf.bak', false],
  ['etc/systemd/system/shop-web@1.service.d/muster-data-restore.conf', false],
  ['run/systemd/system/shop-web@1.service.d/00-muster-times.conf', false],
  ['run/systemd/system/service.d/zzz-lxc-service.conf', false],
])('%s overrides the unit: %s', (name, overrides) => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'drop-ins-'));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root.path, path)), { recursive: true });
    writeFileSync(join(root.path, path), text);
  };
  write(`run/systemd/system/${unit}`, `${header}[Service]\nNice=1\n`);
  write(name, '[Service]\nNice=2\nUser=a\nno option\n');
  const found = { unit, path: join(root.path, name), settings: ['Nice='] };
  expect(findOverridingDropIns([unit], root.path)).toEqual(overrides ? [found] : []);
});
