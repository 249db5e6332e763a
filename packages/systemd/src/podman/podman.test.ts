import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundleImageRepository } from '@muster/core/files/bundle-mounts';
import { optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import { ManagedUnitFiles } from '../files/unit-files.ts';
import { podmanVersionReader } from './generator.ts';
import type { QuadletSource } from '@muster/core/interfaces/containers';
import { assertVolumesMounted } from './inspect-container.ts';
import { Podman } from './podman.ts';

const source = { unit: 'web@1.service', hash: 'a'.repeat(40), text: '[Container]\nImage=web:1\n' };
const recorded = `cp '${join(import.meta.dirname, '../testing/quadlet-output')}'/* "$2"`;

let directory: string;
let podman: Podman;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-podman-'));
  const env = { PATH: `${directory}:/usr/bin:/bin` };
  podman = new Podman({
    manager: 'system',
    env,
    directory,
    generatorPaths: [join(directory, 'generator')],
  });
  for (const name of ['podman', 'systemd-run', 'systemctl']) fake(name, 'exit 1');
});
afterEach(() => rmSync(directory, { recursive: true }));

function fake(name: string, script: string): void {
  writeFileSync(
    join(directory, name),
    `#!/bin/sh\necho ${name} >>'${directory}/calls'\n${script}\n`,
    { mode: 0o755 },
  );
}
const calls = (): string[] => readFileSync(join(directory, 'calls'), 'utf8').trim().split('\n');
const provide = (policy: string): Promise<void> =>
  podman.provideImages(
    { ...source, text: `${source.text}Pull=${policy}\n` },
    () => {},
    new AbortController().signal,
  );

test('the service makes its volume and network itself, and needs no other file', async () => {
  fake('generator', recorded);
  const file = parseUnitFile(await podman.generate(source));
  expect(file.options.filter(({ section }) => section === 'Unit')).toMatchObject([
    { name: 'After', value: 'network-online.target' },
    { name: 'RequiresMountsFor' },
  ]);
  expect(optionValues(file, 'Service', 'ExecStartPre')).toEqual([
    expect.stringContaining('podman volume create'),
    expect.stringContaining('podman network create'),
    '/bin/true',
  ]);
});

test('its file has no links, and has the hash of the source until it is edited', async () => {
  fake('generator', recorded);
  const units = join(directory, 'units');
  const files = new ManagedUnitFiles(units, directory);
  files.prepare();
  files.write(source.unit, { hash: source.hash, text: await podman.generate(source) }, []);
  expect([readdirSync(units), [...files.bound]]).toEqual([[source.unit], [source.unit]]);
  expect(new ManagedUnitFiles(units, directory).list().get(source.unit)).toBe(source.hash);
  appendFileSync(join(units, source.unit), 'Nice=1\n');
  expect(files.list().get(source.unit)).toBe('');
});

test.each([
  [
    `echo "quadlet-generator[7]: converting \\"a\\": wrong key in $QUADLET_UNIT_DIRS/a" >&2; exit 1`,
    /^wrong key in a$/,
  ],
  ['exit 0', /no service of one of web@1.container/],
  ['printf "[Service]\\nExecStart=a $QUADLET_UNIT_DIRS/b" >"$2/web@1.service"', /relative path/],
])('a refusal leaves no files: %s', async (script, why) => {
  fake('generator', script);
  await expect(podman.generate(source)).rejects.toThrow(why);
  expect(existsSync(join(directory, 'quadlet'))).toBe(false);
});

test('podman is found when it is installed, and asked for its version once', async () => {
  const read = podmanVersionReader([join(directory, 'generator')]);
  expect(await read()).toBeUndefined();
  await expect(podman.generate(source)).rejects.toThrow('has no Quadlet');
  fake('generator', 'echo 5.4.2');
  expect([await read(), await read(), calls()]).toEqual(['5.4.2', '5.4.2', ['generator']]);
});

test('units with the same image share the question and the pull', async () => {
  fake('systemd-run', 'exit 0');
  await Promise.all([provide('missing'), provide('missing'), provide('missing')]);
  expect(calls()).toEqual(['podman', 'systemd-run', 'podman']);
});

test('of the loaded images, only those go whose bundle is not kept', async () => {
  const [kept, gone] = ['a', 'b'].map((digit) => `${bundleImageRepository}:${digit.repeat(64)}`);
  const list = `printf '%s\\n' ${kept} ${gone} docker.io/library/web:1`;
  fake('podman', `if [ $2 = list ]; then ${list}; else echo "$*" >>'${directory}/calls'; fi`);
  await podman.removeLoadedImages(async (digest) => digest.startsWith('a'));
  expect(calls()).toEqual(['podman', 'podman', `image rm -- ${gone}`]);
});

test('Pull= decides whether an image on the machine is enough when pulls fail', async () => {
  await expect(provide('never')).rejects.toThrow('Pull=never');
  await expect(provide('newer')).rejects.toThrow('cannot pull web:1');
  fake('podman', 'exit 0');
  for (const policy of ['never', 'missing', 'newer']) await provide(policy);
  await expect(provide('always')).rejects.toThrow('cannot pull web:1');
});

describe('an image for another processor', () => {
  const refusal = {
    code: 'image-pull',
    message: expect.stringContaining('is for mips64 processors'),
  };
  /** podman has the image `new` once it is pulled. A container of the given image is running. */
  const fakePodman = (running = ''): void =>
    fake(
      'podman',
      `case $1 in
        image) cat '${directory}/image' ;;
        ps) echo ${running} ;;
        container) echo '[{"Image":"${running}"}]' ;;
      esac`,
    );
  const pulls = (architecture: string): void =>
    fake('systemd-run', `echo new ${architecture} >'${directory}/image'`);

  test('counts as a failed pull, until its tag is corrected', async () => {
    fakePodman();
    pulls('mips64');
    await expect(provide('missing')).rejects.toMatchObject(refusal);
    await expect(provide('missing')).rejects.toMatchObject(refusal);
    pulls(process.arch.replace('x64', 'amd64'));
    await provide('missing');
  });

  test('is accepted if the unit names its platform', async () => {
    fakePodman();
    pulls('mips64');
    await expect(provide('missing\nPodmanArgs=--platform linux/mips64')).resolves.toBeUndefined();
  });

  test('that the machine has already may start, but replaces no running image', async () => {
    writeFileSync(join(directory, 'image'), 'new mips64');
    for (const running of ['', 'new']) {
      fakePodman(running);
      await provide('missing');
      await provide('newer');
    }
    fakePodman('old');
    await expect(provide('missing')).rejects.toMatchObject(refusal);
  });
});

describe('an image with a VOLUME', () => {
  const compose = '[X-Compose]\nService=web';
  const provideFor = (
    lines: string,
    check: Pick<QuadletSource, 'volumeCheck'> = { volumeCheck: 'all' },
  ): Promise<void> => {
    fake('podman', `echo '[{"Config":{"Volumes":{"/db/data/":{}}}}]'`);
    const text = `${source.text}${lines}\n`;
    return podman.provideImages(
      { ...source, text, ...check },
      () => {},
      new AbortController().signal,
    );
  };

  test.each(['', 'Volume=v:/db', 'Volume=/db/data:/other'])(
    'is refused for a Compose service with %j',
    (line) => expect(provideFor(`${line}\n${compose}`)).rejects.toThrow('keeps data in /db/data,'),
  );

  test.each([
    'Volume=v:/db/data:ro',
    'Volume=/db/data',
    'Tmpfs=/db/data',
    'PodmanArgs=--tmpfs=/db/data:size=1m',
    '[X-Fleet]\nSticky=no',
  ])('is accepted with %j', (line) =>
    expect(provideFor(`${line}\n${compose}`)).resolves.toBeUndefined(),
  );

  test('is refused for a Quadlet file, with the lines that keep it and give it up', () =>
    expect(provideFor('')).rejects.toThrow(/Volume=web-1-data:\/db\/data .* Tmpfs=\/db\/data /));

  test.each([
    ['{"/db/data":{}}', true],
    ['{}', false],
  ])('replaces a running one with the volumes %s: %s', async (volumes, isAccepted) => {
    const answers: Record<string, string> = {
      ps: 'c1',
      c1: '[{"Image":"old"}]',
      old: `[{"Config":{"Volumes":${volumes}}}]`,
    };
    const run = async (...args: string[]) =>
      answers[args[0] ?? ''] ??
      answers[args.at(-1) ?? ''] ??
      '[{"Config":{"Volumes":{"/db/data":{}}}}]';
    const checked = assertVolumesMounted({ ...source, volumeCheck: 'added' }, run);
    expect(
      await checked.then(
        () => true,
        () => false,
      ),
    ).toBe(isAccepted);
  });

  test('is not inspected outside of a deploy', async () => {
    await provideFor('', {});
    expect(calls()).toEqual(['podman']);
  });
});
