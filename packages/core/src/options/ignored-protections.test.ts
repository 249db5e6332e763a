import { parseUnitFile } from '../unit-file/parser.ts';
import { ignoredProtections } from './ignored-protections.ts';

test.each([
  ['[Service]\nBackup=daily', '[X-Fleet]'],
  ['[Install]\nSticky=yes', 'write Sticky= below a line [X-Fleet]'],
  ['[Timer]\nOnPartition=stop', '[X-Fleet]'],
  ['[Service]\nRouteAlow=10.0.0.0/8', 'write RouteAllow='],
  ['[X-Fleet]\nRouteauth=staff', 'the nearest known option is RouteAuth'],
  ['[X-Fleat]\nBackup=daily', '[X-Fleet] may be meant'],
  ['[X-Fleet]\nDynamicUser=yes', 'write DynamicUser= below a line [Service]'],
  ['[Unit]\nUser=web', '[Service]'],
  ['[Service]\nProtectSytem=strict', 'write ProtectSystem='],
])('%j protects nothing', (text, remedy) => {
  expect(ignoredProtections(parseUnitFile(text))).toEqual([expect.stringContaining(remedy)]);
});

test.each([
  '[X-Fleet]\nBackup=daily\nCheckSec=5\nTeam=payments\nX-User=ann',
  '[Service]\nUser=web\nNice=1\nPrivateIPC=yes\nProtectProc=invisible\nBackup=',
  '[Container]\nUser=7\nUserNS=auto\nPublishPort=80:80',
  '[X-Notes]\nBackup=by hand',
])('%j is no mistake', (text) => {
  expect(ignoredProtections(parseUnitFile(text))).toEqual([]);
});
