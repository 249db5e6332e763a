import { optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import { quadletFileForExec } from './run-container.ts';

test.each([
  ['PodmanArgs', '-p 80:80 -p81:81 --publish=82:82 -P --pids-limit 9', '--pids-limit 9'],
  ['PodmanArgs', '--name "a b" --ip 10.0.0.2 --ipc=host -dt', '--ipc=host'],
  ['PodmanArgs', '--health-cmd="test -p x" --env "A= -p 1"', '--env "A= -p 1"'],
  ['PodmanArgs', '--network shop:ip=10.0.0.2', '--network shop'],
  [
    'Network',
    'shop.network:alias=db,interface_name=e0,ip=10.0.0.2',
    'shop.network:interface_name=e0',
  ],
  ['Volume', '%N:/data:Z', 'web:/data:z'],
  ['NetworkAlias', 'db', undefined],
  ['HealthCmd', 'true', undefined],
])('the copy of a container with %s=%s takes nothing from it', (name, value, expected) => {
  const unit = 'web.service';
  const file = parseUnitFile(`[Container]\n${name}=${value}\n`);
  const request = { id: '', bootId: '', unit, work: { type: 'own-command' } } as const;
  const source = quadletFileForExec({ unit, file, user: '', slice: '' }, request, 'copy.service');
  expect(optionValues(source, 'Container', name)[0]).toBe(expected);
});
