import { parseUnitFile, serializeUnitFile } from '../unit-file/parser.ts';
import { readFileSources } from './sources.ts';
import {
  sourcesWithDigests,
  sourcesForArchitecture,
  bundleLineFor,
  bundlesNamedIn,
} from './bundle-lines.ts';

const sum = 'ab'.repeat(32);
const read = (...lines: string[]) =>
  readFileSources(parseUnitFile(['[X-Fleet]', ...lines].join('\n')));

test('a URL may have a port and colons, and options follow the destination', () => {
  const url = 'https://example.com:8443/a%20b.tgz?t=1:2';
  expect(read(`Files=${url}:/opt/%i/:sha256=${sum},unpack=./bin/,arch=arm64`).sources).toEqual([
    {
      index: 0,
      option: 'Files',
      source: url,
      isUrl: true,
      destination: '/opt/%i',
      sha256: sum,
      unpack: 'bin',
      architecture: 'arm64',
    },
  ]);
});

test.each([
  ['dist', 'is not SOURCE:DESTINATION'],
  ['dist:opt', 'is not SOURCE:DESTINATION'],
  ['https://example.com/a', 'is not SOURCE:DESTINATION'],
  ['https://example.com/a:/a', 'needs the checksum'],
  [`http://example.com/a:/a:sha256=${sum}`, 'needs a URL with https://'],
  [`https://me:pw@example.com/a:/a:sha256=${sum}`, '~/.netrc'],
  ['%i:/a', 'specifier in its source'],
  ['a:/', 'RootDirectory='],
  ['a:/opt/../etc', 'without "."'],
  ['a:/opt//b', 'without "."'],
  ['a:/opt/my shop', 'without white space'],
  ['a:/a:ro', 'unknown option "ro"'],
  ['a:/a:arch=amd64', 'x86-64'],
  ['a:/a:unpack=../b', 'outside of the archive'],
  ['a:/a:sha256=12', '64 hex digits'],
])('Files=%s is refused', (line, problem) => {
  expect(read(`Files=${line}`)).toEqual({
    sources: [],
    problems: [expect.stringContaining(problem)],
  });
});

test('a later line replaces one with the same destination and architecture', () => {
  const { sources } = read(
    'Files=x:/x',
    'Files=',
    'Files=a:/a',
    'Files=b:/a:arch=arm64',
    'Files=c:/a',
  );
  expect(sources.map(({ source }) => source)).toEqual(['c', 'b']);
  expect(sourcesForArchitecture(sources, 'arm64')).toMatchObject([{ source: 'b' }]);
  expect(sourcesForArchitecture(sources, 'x86-64')).toMatchObject([{ source: 'c' }]);
  expect(sourcesForArchitecture(sources.slice(1), 'x86-64')).toBeNull();
});

test('relative host paths are sources, and names of volumes and credentials are not', () => {
  const { sources } = read(
    '[Container]',
    'Image=oci:./image:v1',
    'Volume=./conf:/etc/x:ro',
    'Volume=data:/data',
    'Volume=.hidden.volume:/hidden',
    'Mount=type=bind,src=../www,dst=/www,ro',
    'EnvironmentFile=a.env /etc/b.env %h/c.env',
    '[Service]',
    'LoadCredential=db:db',
    'LoadCredential=ca:./ca.pem',
  );
  expect(sources.map(({ source }) => source)).toEqual([
    './image',
    './conf',
    '../www',
    'a.env',
    './ca.pem',
  ]);
});

test('a text binds its sources only with one line for each, in their order', () => {
  const file = parseUnitFile('[X-Fleet]\nFiles=a:/a\nFiles=b:/b\n');
  const bound = readFileSources(file).sources.map((each, i) => ({
    ...each,
    digest: `${i}`.repeat(64),
  }));
  const lines = bound.map(bundleLineFor);
  const withLines = (options: typeof lines) => ({ options: [...file.options, ...options] });
  expect(sourcesWithDigests(withLines(lines))).toEqual(bound);
  expect(bundlesNamedIn(serializeUnitFile(withLines(lines)))).toEqual([
    '0'.repeat(64),
    '1'.repeat(64),
  ]);
  for (const wrong of [[], lines.slice(1), lines.toReversed(), [...lines, ...lines]]) {
    expect(sourcesWithDigests(withLines(wrong))).toBeNull();
  }
});

test.each(['https://a.test/a.tgz?token=sesame', 'https://kim:sesame@a.test/a.tgz'])(
  'the problem of %s lacks the secret',
  (url) => {
    const { problems } = readFileSources(parseUnitFile(`[X-Fleet]\nFiles=${url}:/srv/a`));
    expect(problems).toEqual([expect.not.stringContaining('sesame')]);
  },
);
