import { join } from 'node:path';
import { build } from 'esbuild';

test('programs that use the client do not load the schemas', async () => {
  const { metafile } = await build({
    entryPoints: [join(import.meta.dirname, 'client.ts')],
    bundle: true,
    write: false,
    metafile: true,
    platform: 'node',
  });
  const loaded = Object.keys(metafile.inputs);
  expect(loaded).toContainEqual(expect.stringContaining('client/src/transport.ts'));
  expect(loaded.filter((path) => /typebox|requests/.test(path))).toEqual([]);
});
