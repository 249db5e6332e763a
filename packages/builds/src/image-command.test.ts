import { imageCommand, uniqueArgument } from './image-command.ts';

test('a variable reaches podman by name, and only as what the Dockerfile declares', () => {
  const image = {
    name: 'a'.repeat(12),
    dockerfile: 'FROM scratch',
    target: 'web',
    args: ['MODE=a b'],
    declaredArgs: ['RELEASE', 'UNSET'],
    secrets: ['npm-token', 'unset'],
    authFile: null,
  };
  expect(imageCommand(image, ['NPM_TOKEN', 'OTHER', 'RELEASE']).slice(-5)).toEqual([
    'NPM_TOKEN',
    '--target=web',
    '--build-arg=MODE=a b',
    '--build-arg=RELEASE',
    '--secret=id=npm-token,env=NPM_TOKEN',
  ]);
});

test('the unique argument has another value in each build', () => {
  const dockerfile = `FROM scratch\nARG ${uniqueArgument}`;
  const empty = { target: null, args: [], declaredArgs: [], secrets: [], authFile: null };
  const lastFlag = () => imageCommand({ name: 'a'.repeat(12), dockerfile, ...empty }, []).at(-1);
  expect(lastFlag()).toContain(`--build-arg=${uniqueArgument}=`);
  expect(lastFlag()).not.toBe(lastFlag());
});
