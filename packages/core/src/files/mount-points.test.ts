import { parseUnitFile } from '../unit-file/parser.ts';
import { makeManifest } from './manifest.ts';
import type { ManifestEntry } from './manifest.ts';
import { mountPointsToAdd } from './mount-points.ts';
import { readFileSources } from './sources.ts';

/** Reads `a/` as a folder, `a>b` as a link, and anything else as a file. */
function entry(text: string): ManifestEntry {
  const [path = '', target] = text.split('>');
  if (target !== undefined) return { type: 'link', path, target };
  if (path.endsWith('/')) return { type: 'folder', path: path.slice(0, -1) };
  return { type: 'file', path, size: 1, sha256: 'a'.repeat(64), isExecutable: false };
}

/** @param paths - of the source `top`. Sources with a dot in their name are files. */
function added(text: string, paths = ''): string {
  const file = parseUnitFile(text);
  const source = readFileSources(file).sources.find((each) => each.source.endsWith('top'));
  if (source === undefined) throw new Error('the file has no source "top"');
  const own = `/ ${paths}`.trim().split(' ').map(entry);
  const ask = (entries: ManifestEntry[]): ManifestEntry[] =>
    mountPointsToAdd(file, source, (each) =>
      each.index === source.index ? entries : [entry(/\w\./.test(each.source) ? '' : '/')],
    );
  const more = ask(own);
  expect(ask([...makeManifest([...own, ...more]).entries])).toEqual([]);
  const ending = (e: ManifestEntry) =>
    e.type === 'link' ? `>${e.target}` : { folder: '/', file: '' }[e.type];
  return more
    .map((each) => each.path + ending(each))
    .sort()
    .join(' ');
}

const top = '[X-Fleet]\nFiles=top:/var/lib/a\n';

test.each([
  ['', '', ''],
  ['Files=x.yaml:/var/lib/a/etc/x\nFiles=y:%S/a/y\nFiles=z:/var/lib/a/y/z', '', 'etc/ etc/x y/'],
  ['[Service]\nStateDirectory=a/data b\nTemporaryFileSystem=/var/lib/a/t:ro', 'data/', 't/'],
  ['[Service]\nBindPaths=-/srv:/var/lib/a/s /etc/x.conf:/var/lib/a/c:rbind', '', 'c s/'],
  ['[Service]\nBindPaths=/srv/file:/var/lib/a/s', 's', ''],
  ['Files=y:/var/lib/a/now/y', 'v1/ now>v1', 'v1/y/'],
  [
    '[Container]\nTmpfs=/var/lib/a/t\nVolume=v:/var/lib/a/v\nSecret=s,target=/var/lib/a/s',
    '',
    's t/ v/',
  ],
  ['[Container]\nVolume=/var/lib/a/sub:/x:ro\nMount=type=tmpfs,dst=/x/t', 'sub/', 'sub/t/'],
  ['[Container]\nTmpfs=/var/lib/a/t\nTmpfs=', '', ''],
])('with %j, a bundle of %j gets %j', (lines, paths, expected) => {
  expect(added(top + lines, paths)).toBe(expected);
});

test('a root gets what systemd would create, also behind absolute links', () => {
  const text =
    '[Service]\nRootDirectory=./top\nRuntimeDirectory=r\nLogsDirectory=l\n[X-Fleet]\nFiles=y:/opt/y';
  const paths = 'usr/ usr/bin/ usr/lib64/ usr/lib64/ld-linux-x86-64.so.2 opt>/usr/opt';
  expect(added(text, paths)).toBe(
    'bin>usr/bin dev/ etc/ etc/hosts lib64>usr/lib64 proc/ root/ run/ sys/ tmp/ usr/opt/ usr/opt/y/ var/ var/log/ var/log/l/',
  );
});

test.each([
  ['x', 'needs the folder /var/lib/a/x/y in /var/lib/a, where x is a file'],
  ['x/ x/y', 'where x/y is a file'],
  ['x>/etc', 'a link leads out of it'],
  ['x>x', 'a link leads out of it'],
  ['here>. x>here/..', 'a link leads out of it'],
])('%j is in the way of a mount', (paths, why) => {
  expect(() => added(`${top}Files=y:/var/lib/a/x/y`, paths)).toThrow(why);
});
