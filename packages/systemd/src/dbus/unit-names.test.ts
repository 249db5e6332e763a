import { busInterfaceWithResult, unitObjectPath } from './unit-names.ts';

test.each([
  ['a.service', 'a_2eservice'],
  ['1.service', '_31_2eservice'],
  ['web@1.service', 'web_401_2eservice'],
  ['dev-a\\x2db.mount', 'dev_2da_5cx2db_2emount'],
  ['ä.service', '_c3_a4_2eservice'],
])('%s has the path that sd_bus_path_encode gives it', (name, encoded) => {
  expect(unitObjectPath(name)).toBe(`/org/freedesktop/systemd1/unit/${encoded}`);
});

test.each([
  ['a.service', 'org.freedesktop.systemd1.Service'],
  ['a.automount', 'org.freedesktop.systemd1.Automount'],
  ['a.target', null],
])('%s has its Result in %s', (name, expected) => {
  expect(busInterfaceWithResult(name)).toBe(expected);
});
