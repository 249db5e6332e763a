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
  ['[Service]\nProtectSytem=strict', '(did you mean ProtectSystem=?)'],
  ['[Service]\nuser=web', 'user in [Service] has no effect (did you mean User=?)'],
  ['[service]\nUser=web', 'write User= below a line [Service]'],
  ['[Servce]\nDynamicUser=yes', 'write DynamicUser= below a line [Service]'],
  ['[Slice]\nUser=web', 'write User= below a line [Service]'],
  ['[Container]\nIPAddressDeny=any', 'write IPAddressDeny= below a line [Service]'],
  ['[Container]\nImage=a\n[Service]\nReadOnly=true', 'write ReadOnly= below a line [Container]'],
  ['[Container]\nImage=a\n[Service]\nDropCapability=all', 'below a line [Container]'],
  ['[Container]\nImage=a\n[Unit]\nUser=7', 'write User= below a line [Container]'],
  ['[Container]\nDropCapabilty=all', '(did you mean DropCapability=?)'],
])('%j protects nothing', (text, remedy) => {
  expect(ignoredProtections(parseUnitFile(text))).toEqual([expect.stringContaining(remedy)]);
});

test.each([
  '[X-Fleet]\nBackup=daily\nCheckSec=5\nTeam=payments\nX-User=ann',
  '[Service]\nUser=web\nNice=1\nPrivateIPC=yes\nProtectProc=invisible\nBackup=',
  '[Container]\nUser=7\nUserNS=auto\nPublishPort=80:80',
  '[Container]\nReadOnly=true\nReadOnlyTmpfs=true\nAddCapability=CHOWN\nNoNewPrivileges=true',
  '[Container]\nImage=a\n[Service]\nNoNewPrivileges=yes\nIPAddressDeny=any',
  '[Socket]\nUser=web\nIPAddressDeny=any',
  '[Slice]\nIPAddressDeny=any',
  '[Volume]\nUser=7',
  '[X-Notes]\nBackup=by hand',
])('%j is no mistake', (text) => {
  expect(ignoredProtections(parseUnitFile(text))).toEqual([]);
});
