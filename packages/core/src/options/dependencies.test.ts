import { parseUnitFile } from '../unit-file/parser.ts';
import { enclosingSlices, requiredMounts } from './dependencies.ts';

const mountsOf = (text: string, name = 'a.service'): string[] =>
  requiredMounts(parseUnitFile(text), name).map(({ unit }) => unit);

// The names are those that `systemd-escape --path --suffix=mount` prints.
test.each([
  ['[Unit]\nRequiresMountsFor=/mnt//nas/ "/my disk"', ['mnt', 'mnt-nas', 'my\\x20disk']],
  ['[Unit]\nRequiresMountsFor=/.a/.b-é', ['\\x2ea', '\\x2ea-.b\\x2d\\xc3\\xa9']],
  ['[Unit]\nBindsTo=srv-db.mount other.service', ['srv', 'srv-db']],
  ['[Service]\nWorkingDirectory=/srv', ['srv']],
  ['[Service]\nWorkingDirectory=-/srv', []],
  ['[Service]\nStateDirectory=db', ['var', 'var-lib', 'var-lib-db']],
  ['[Container]\nVolume=/srv:/data:ro\nVolume=named:/b\nVolume=./c:/c', ['srv']],
])('%j requires the mounts %j', (text, stems) => {
  expect(mountsOf(text)).toEqual(stems.map((stem) => `${stem}.mount`));
});

test('the path of an instance has its name', () => {
  expect(mountsOf('[Unit]\nRequiresMountsFor=%f', 'a@srv.service')).toEqual(['srv.mount']);
});

test('a mount requires the one above it and that of its source, but not itself', () => {
  const mounts = mountsOf('[Mount]\nWhere=/srv/www\nWhat=/data', 'srv-www.mount');
  expect(mounts).toEqual(['srv.mount', 'data.mount']);
});

test('a unit lies in its slice and in those above', () => {
  const slices = enclosingSlices(parseUnitFile('[Service]\nSlice=media-%i.slice'), 'a@tv.service');
  expect(slices.map(({ unit }) => unit)).toEqual(['media.slice', 'media-tv.slice']);
});
