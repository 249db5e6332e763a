import { parseUnitFile } from '../unit-file/parser.ts';
import { parseRequirements } from './requirements.ts';

const routed = 'Route=shop.test\nPorts=auto';

function read(fleet: string, service = '', strategy = 'blue-green') {
  const text = `[Service]\nExecStart=/bin/web\n${service}\n[X-Fleet]\nStrategy=${strategy}\n${fleet}\n`;
  const { requirements, problems } = parseRequirements(parseUnitFile(text), 'web@1.service');
  return { isBlueGreen: requirements.isBlueGreen, problems };
}

test('a routed service with an automatic port may be blue-green', () => {
  expect(read(routed, 'CacheDirectory=web')).toEqual({ isBlueGreen: true, problems: [] });
  expect(read(routed, 'RuntimeDirectory=%p\nPIDFile=%t/web/pid').problems).toEqual([]);
  expect(read('', '', 'rolling')).toEqual({ isBlueGreen: undefined, problems: [] });
  expect(read(routed, '', 'green').problems).toEqual([
    'Strategy=green is neither rolling nor blue-green',
  ]);
});

test.each([
  ['Ports=auto', '', 'add Route='],
  ['Route=shop.test\nPorts=8080', '', 'cannot share Ports=8080'],
  [`${routed} 9090`, '', 'use only Ports=auto'],
  [`${routed}\nGlobal=yes`, '', 'not for a global unit'],
  [`${routed}\nOnPartition=stop`, '', 'OnPartition=stop forbids'],
  [`${routed}\nSticky=yes`, '', 'the data of Sticky=yes'],
  [`${routed}\nSticky=no`, 'StateDirectory=web', 'the data of StateDirectory=web'],
  [routed, 'ExecStartPre=/usr/bin/docker create --name web%i nginx', 'container name'],
  [routed, 'ExecStart=podman run --cidfile=%t/%n.ctr-id nginx', 'the ID file of --cidfile'],
  [routed, 'ExecStart=/usr/bin/docker compose up', 'a Compose project'],
  [routed, 'ExecStart=/usr/bin/docker-compose up', 'a Compose project'],
  [routed, 'PIDFile=/run/%N.pid', 'cannot share PIDFile=/run/%N.pid'],
  [routed, 'RuntimeDirectory=web\nPIDFile=/run/web.pid', 'cannot share PIDFile='],
])('%j with %j is refused', (fleet, service, reason) => {
  expect(read(fleet, service)).toEqual({
    isBlueGreen: undefined,
    problems: [expect.stringContaining(reason)],
  });
});
