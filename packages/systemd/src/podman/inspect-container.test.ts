import { inspectContainer } from './inspect-container.ts';

const anonymous = (Destination: string): object => ({ Name: 'a'.repeat(64), Destination });
const Mounts = [
  { Name: 'shop-db', Destination: '/var/db' },
  { Destination: '/etc/app.conf' },
  anonymous('/var/db/data/'),
  anonymous('/cache'),
];
const source = {
  unit: 'db.service',
  text: '[Container]\nImage=db:1\nVolume=shop-db:/var/db\nVolume=/cache\n',
};

test('only the anonymous volumes that the unit has not asked for are reported', async () => {
  const inspected = JSON.stringify([{ Image: 'ab', ImageName: 'r.test/db:1', Mounts }]);
  expect(
    (await inspectContainer(source, async (verb) => (verb === 'ps' ? 'c1\n' : inspected)))
      ?.container,
  ).toEqual({ image: 'r.test/db:1', imageId: 'ab', unkeptVolumes: ['/var/db/data'] });
});

test('a container that has ended has no answer', async () => {
  expect(await inspectContainer(source, async () => '')).toBeUndefined();
});
