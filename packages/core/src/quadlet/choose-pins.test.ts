import { parseUnitFile } from '../unit-file/parser.ts';
import { pinsToKeep, tagsToPin } from './choose-pins.ts';
import { withImagePins } from './pinned-images.ts';

const [tag, digest] = ['r.test/db:16', `sha256:${'a'.repeat(64)}`];
const pin = { tag, digest, restarts: false };

function unit(name: string, lines = '', image = tag) {
  return { name: `${name}.service`, ...parseUnitFile(`[Container]\nImage=${image}\n${lines}\n`) };
}
type Unit = ReturnType<typeof unit>;
const pinned = ({ name, options }: Unit, restarts = false): Unit => ({
  name,
  options: withImagePins(options, [{ ...pin, restarts }]),
});
const deployed = (...units: Unit[]) => new Map(units.map((each) => [each.name, each]));
const newTags = (units: Unit[], ...others: Unit[]): string[] =>
  [...tagsToPin(units, deployed(...others)).values()].flat();
const following = [
  'AutoUpdate=registry',
  'Label=io.containers.autoupdate=local',
  'Pull=always',
  'PodmanArgs=--pull newer',
];

test('a new or changed tag is pinned, also in an .image file', () => {
  expect(newTags([unit('db')])).toEqual([tag]);
  expect(newTags([unit('db')], unit('db', '', 'r.test/db:15'))).toEqual([tag]);
  expect(newTags([unit('db', `[X-File a.image Image]\nImage=${tag}`, 'a.image')])).toEqual([tag]);
});

test.each(['db', 'renamed'])('a tag that runs without a pin gets none in %s', (name) => {
  expect(newTags([unit(name, 'Environment=A=1')], unit('db'))).toEqual([]);
  expect(pinsToKeep(unit(name), deployed(unit('db'), pinned(unit('other'))))).toEqual([]);
});

test.each(['db', 'renamed'])('a pinned tag keeps its digest in %s', (name) => {
  expect(newTags([unit(name)], pinned(unit('db')))).toEqual([]);
  expect(pinsToKeep(unit(name), deployed(pinned(unit('db'))))).toEqual([pin]);
});

test.each(['localhost/db:1', `${tag}@${digest}`, 'oci:./db', 'r.test/db:%i', 'r.test/db:${V}'])(
  '%s is not pinned',
  (image) => expect(newTags([unit('db@1', '', image)])).toEqual([]),
);

test('a tag that some unit must not pull is pinned in none', () => {
  expect(newTags([unit('db'), unit('job', 'Pull=never')])).toEqual([]);
});

test.each(following)('a unit with %s has only the pins of --pull', (line) => {
  const db = unit('db', line);
  expect(newTags([db])).toEqual([]);
  for (const name of ['db', 'other'])
    expect(pinsToKeep(db, deployed(pinned(unit(name))))).toEqual([]);
  expect(pinsToKeep(db, deployed(pinned(db)))).toEqual([pin]);
  expect(pinsToKeep(db, deployed(pinned(unit('db'), true)))).toHaveLength(1);
});
