import { ImagePullError } from '@muster/core/runtime/errors';
import { describeImages } from './describe-images.ts';

const tag = 'r.test/web:1';
const query = {
  unit: 'web.service',
  file: `[Container]\nImage=${tag}\n`,
  pull: false,
  withDigests: true,
};

function machine({
  isPresent = true,
  hasImage = true,
  status = 0 as number | null,
  errorText = '',
  now = (): number => 0,
}) {
  const pulls: string[] = [];
  const store: Parameters<typeof describeImages>[0] = {
    directory: '',
    specifiers: {},
    confirmedDigests: new Map(),
    now,
    podman: async () =>
      JSON.stringify([{ Id: 'a', Digest: 'own', RepoDigests: ['web@own', 'web@index'] }]),
    probe: async () => ({
      status,
      errorText,
      signal: null,
      errorCode: null,
      stdout: '',
      stderr: '',
    }),
    has: async () => isPresent,
    pull: async ({ source }) => {
      pulls.push(source);
      if (!hasImage) throw new ImagePullError('manifest unknown');
    },
    track: async (_, pull) => {
      await pull();
    },
  };
  return { pulls, digest: async () => (await describeImages(store, query))[0]?.digest };
}

test('a tag that the machine has stays, and the registry confirms its digest once', async () => {
  const { pulls, digest } = machine({});
  expect([await digest(), await digest()]).toEqual(['index', 'index']);
  expect(pulls).toEqual(['r.test/web@index']);
});

test('a missing tag is pulled, also if podman cannot show its manifest', async () => {
  const { pulls, digest } = machine({ isPresent: false, status: 125, errorText: 'not a list' });
  expect(await digest()).toBe('index');
  expect(pulls).toEqual([tag, 'r.test/web@index']);
});

test('an image that only the machine has gets no digest', () =>
  expect(machine({ hasImage: false }).digest()).rejects.toThrow('manifest unknown'));

test.each([
  { status: null, isPresent: false },
  { status: null, isPresent: true },
  { status: 125, errorText: 'dial tcp 10.0.0.1:443: connect: connection refused' },
])('no pull waits for a registry that does not answer: %j', async (state) => {
  const { pulls, digest } = machine(state);
  await expect(digest()).rejects.toThrow('does not answer');
  expect(pulls).toEqual([]);
});

test('a failed pull of the index does not pin one architecture', async () => {
  const { pulls, digest } = machine({ hasImage: false });
  await expect(digest()).rejects.toThrow('manifest unknown');
  expect(pulls).toEqual(['r.test/web@index']);
});

test('a digest is confirmed again after ten minutes', async () => {
  let time = 0;
  const { pulls, digest } = machine({ now: () => time });
  await digest();
  time = 600_000;
  await digest();
  expect(pulls).toHaveLength(2);
});
