import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { readUnitDirectories } from '@muster/project-files/directory/read-directory';
import { readUnitFile } from './read-unit-file.ts';
import { selectUnits } from './select-units.ts';
import { findUnitSources } from './unit-sources.ts';

const web = '[Container]\nImage=web:1\nPod=shop.pod\nVolume=data.volume:/data\n';
let root: string;
beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-quadlet-'));
  writeFiles(root, {
    'web@.container': web,
    'shop.pod': '[Pod]\n[X-Fleet]\nSpread=az\n',
    'data.volume': '[Volume]\n',
  });
});
afterEach(() => rmSync(root, { recursive: true }));

async function read(files: Files): Promise<Record<string, string | null>> {
  writeFiles(root, files);
  const { units } = await readUnitDirectories([root]);
  return Object.fromEntries(units.map(({ name, text }) => [name, text]));
}
const readAlone = (name: string): string =>
  serializeUnitFile(parseUnitFile(readUnitFile(path.join(root, name))));
const sourcesOf = (...names: string[]) =>
  findUnitSources(names.map((name) => path.join(root, name))).sources;

test('a file has the same text alone, in its directory, and when that text is read again', async () => {
  const text = `${web}\n[X-File shop.pod Pod]\nPodmanArgs=\n\n[X-File data.volume Volume]\nLabel=\n`;
  expect(await read({ 'muster.yaml': 'units:\n  web@.container: 1\n' })).toEqual({
    'shop-pod.service': readAlone('shop.pod'),
    'web@.service': text,
    'web@1.service': null,
  });
  expect(readAlone('web@.container')).toBe(text);
  writeFiles(root, { 'again.container': text });
  expect(readAlone('again.container')).toBe(text);
});

test('drop-ins count under the names of file and unit, and for named files', async () => {
  const units = await read({
    'web@.container.d/a.conf': '[Container]\nImage=web:2\n',
    'web@.service.d/b.conf': '[Service]\nNice=1\n',
    'data.volume.d/a.conf': '[Volume]\nUser=7\n',
  });
  expect(units['web@.service']).toMatch(/web:2.*Nice=1.*data.volume Volume\]\nLabel=\nUser=7/s);
});

test('files of other programs with the same endings are passed over', async () => {
  const units = await read({
    'meson.build': "project('a')\n",
    'manual.pod': '=head1 A\n',
    'eth0.network': '[Match]\nName=eth0\n',
    'disk.image': new Uint8Array([1, 0, 255]),
  });
  expect(Object.keys(units)).toEqual(['shop-pod.service', 'web@.service']);
});

test.each<[Files, string]>([
  [{ 'web@.service': '[Service]\nNice=1\n' }, 'is the unit web@.service as well'],
  [{ 'a.kube': '[Kube]\nYaml=a\n' }, '.kube files are not supported'],
  [{ 'shop.pod': '' }, 'it has no options'],
  [{ 'a.contaner': web }, 'rename it to a.container'],
  [{ 'container.d/a.conf': web }, 'drop-ins for several units'],
  [{ 'b.volume.d/a.conf': '[Volume]\nUser=1\n' }, 'there is no file b.volume'],
])('a directory with %j is refused', async (files, why) => {
  await expect(read(files)).rejects.toThrow(why);
});

test.each(['web@1', 'web@1.service', 'web@1.container'])('%s finds its template', (name) => {
  expect(sourcesOf(name, 'data.volume')).toMatchObject([
    { name: 'web@1.service', template: { path: path.join(root, 'web@.container') } },
  ]);
});

test('a volume alone and a name with two files are refused', () => {
  expect(() => sourcesOf('data.volume')).toThrow('is not a unit');
  writeFiles(root, { 'web@.service': web });
  expect(() => sourcesOf('web@1')).toThrow('both the unit web@.service');
});

test('names of files select units, also as patterns', () => {
  const units = [{ name: 'web@1.service' }, { name: 'shop-pod.service' }];
  expect(selectUnits(['web@*.container', 'shop.pod'], units).units).toEqual(units);
});

test('a file gets the canonical spelling alone and in its directory, and keeps its lines', async () => {
  const textOf = (a: string, b: string): string =>
    `[X-Fleet]\nPorts=auto\n# Hosts\nRoute=${a}\nRouteRedirectFrom=c.example \\\n# Old\n  ${b}\n`;
  const units = await read({ 'a.service': textOf('A.example', 'B.example') });
  expect(readUnitFile(path.join(root, 'a.service'))).toBe(textOf('a.example', 'b.example'));
  expect(units['a.service']).toBe(readAlone('a.service'));
});

test('a directory with an unusually named Compose file gets a hint', async () => {
  writeFiles(root, { 'app/compose.prod.yaml': 'services: {}\n' });
  await expect(readUnitDirectories([path.join(root, 'app')])).rejects.toThrow(
    'a Compose file, name it',
  );
});
