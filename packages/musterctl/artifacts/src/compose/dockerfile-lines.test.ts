import type { FileSourceLocator } from '@muster/files/sources/listing';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import { replaceBuildLines } from './dockerfile-lines.ts';

test('an image gets the login of any of its units', async () => {
  const origin = {
    folderOf: () => '/shop',
    find: (_: string, source: string) => ({ path: `/shop/${source}`, listing: { fileName: null } }),
  } as unknown as FileSourceLocator;
  const unit = (name: string, podmanArgs: string) => {
    const options = Object.entries({ Image: 'build:.', PodmanArgs: podmanArgs }).map(
      ([key, value]) => ({ section: 'Container', name: key, value, path: name, line: 1 }),
    );
    return { name, text: '', options } as unknown as DirectoryUnit;
  };

  const { wanted } = await replaceBuildLines(
    [unit('migrate.service', '--init'), unit('web.service', '--authfile=/run/credstore/login')],
    { origin, isOnCluster: true, defaultPlatform: async () => 'linux/amd64' },
  );
  expect(wanted.map(({ authFile }) => authFile)).toEqual(['/run/credstore/login']);
});
