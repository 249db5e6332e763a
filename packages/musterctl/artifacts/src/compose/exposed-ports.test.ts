import { hash } from 'node:crypto';
import { makeManifest } from '@muster/core/files/manifest';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { warnOfUnexposedPorts } from './exposed-ports.ts';

async function warnings(exposed: string[], ...published: string[]): Promise<string[]> {
  const files: Record<string, object> = {
    blobs: {},
    'blobs/sha256': {},
    'blobs/sha256/config': {
      config: { ExposedPorts: Object.fromEntries(exposed.map((port) => [port, {}])) },
    },
    'blobs/sha256/manifest': { config: { digest: 'sha256:config' } },
    'index.json': { manifests: [{ digest: 'sha256:manifest' }] },
  };
  const file = { type: 'file', size: 1, isExecutable: false, sha256: hash('sha256', '') } as const;
  const manifest = makeManifest(
    ['', ...Object.keys(files)].map((path) =>
      Object.keys(files[path] ?? {}).length === 0 ? { type: 'folder', path } : { ...file, path },
    ),
  );
  const read = ({ path }: { path: string }) => [Buffer.from(JSON.stringify(files[path]))];
  const options = published.map((value) => ({ section: 'Container', name: 'PublishPort', value }));
  const units = [1, 2].map((i) => ({ name: `web@${i}.container`, options }));

  const lines: string[] = [];
  const terminal = { printError: (line: string) => void lines.push(line) } as Terminal;
  await warnOfUnexposedPorts(
    terminal,
    { manifest, read, label: '' },
    units as unknown as DirectoryUnit[],
  );
  return lines;
}

test('a template gets one warning if its image exposes only other ports', async () => {
  expect(await warnings(['80/tcp'], '${PORT}:3000')).toEqual([
    expect.stringMatching(/web@\.container publishes .* 3000, but its image exposes only 80:/),
  ]);
});

test.each([
  [['80/tcp', '443/tcp'], ['127.0.0.1:8080:80/tcp']],
  [['80/tcp'], ['9100:9100', '80']],
  [[], ['8080:80']],
  [['80/tcp'], []],
  [['80/tcp'], ['${PORT}:${PORT}']],
])('exposing %j and publishing %j gets none', async (exposed, published) => {
  expect(await warnings(exposed, ...published)).toEqual([]);
});
