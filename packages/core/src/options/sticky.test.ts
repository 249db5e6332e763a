import { parseUnitFile } from '../unit-file/parser.ts';
import { checkUnitFile } from './check-unit-file.ts';
import { parseRequirements } from './requirements.ts';

test.each([
  ['', false, /^warning: the data of StateDirectory=db stay on the machine/],
  ['Sticky=yes', true, /^$/],
  ['Sticky=no', false, /^$/],
  ['MachineID=12345678', false, /^$/],
  ['Global=true', false, /^$/],
  ['Sticky=yse', false, /^Sticky=yse is neither yes nor no$/],
  ['Sticky=yes\nGlobal=true', false, /^warning: .*no effect on a global unit/],
  ['Sticky=yes\nReschedule=on-failure', true, /^warning: .*no effect with Sticky=yes/],
])('a service with data and %j', (fleet, isSticky, findings) => {
  const file = parseUnitFile(`[Service]\nExecStart=db\nStateDirectory=db\n[X-Fleet]\n${fleet}`);
  const { requirements, disregarded } = parseRequirements(file, 'db.service');
  const { problems, warnings } = checkUnitFile(file, 'db.service');
  expect(requirements).toMatchObject({ isSticky, reschedule: null });
  expect([...problems, ...warnings.map((each) => `warning: ${each}`)].join()).toMatch(findings);
  expect(disregarded).toEqual(problems);
});
