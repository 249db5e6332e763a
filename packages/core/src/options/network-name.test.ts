import { parseUnitFile } from '../unit-file/parser.ts';
import { checkUnitFile } from '../lint/check-unit-file.ts';
import { reachablePorts } from './network-name.ts';
import { parseRequirements } from './requirements.ts';

test.each([
  ['db.service', '[X-Fleet]\nPorts=80 53/udp 10.0.0.1:80', '53/udp 80/tcp', 6000],
  ['db.service', '[X-Fleet]\nPorts=80\nMinReadySec=1', '80/tcp', 1000],
  ['db.service', '[X-Fleet]\nPorts=127.0.0.2:80 [::1]:81', '', 2000],
  ['db@2.service', '[X-Fleet]\nPorts=800%i', '8002/tcp', 6000],
  ['db.socket', '[Socket]\nListenDatagram=53\nListenStream=/run/db', '53/udp', 6000],
  ['db.service', '[Container]\nImage=db:1\nPublishPort=8080:80', '8080/tcp', 6000],
  ['my_db.service', '[X-Fleet]\nPorts=80', '', 2000],
])('%s with %j is reached on %j, and is ready after %d ms', (name, text, ports, ms) => {
  const { resources, availability } = parseRequirements(parseUnitFile(text), name).requirements;
  const found = reachablePorts(name, resources).map(({ port, protocol }) => `${port}/${protocol}`);
  expect([found.join(' '), availability.minReadyMs]).toEqual([ports, ms]);
});

test.each([
  ['web@.service', '80', /^$/],
  ['my_db.service', '127.0.0.1:80', /^$/],
  ['my_db@.service', '80', /Ports=80 the unit gets no name.*a-z/],
  ['web@A.service', '80', /gets no name/],
  ['machine.service', '80', /reserved/],
])('the warnings of %s with Ports=%s match %s', (name, port, expected) => {
  const file = parseUnitFile(`[Service]\nExecStart=db\n[X-Fleet]\nPorts=${port}`);
  expect(checkUnitFile(file, name).warnings.join()).toMatch(expected);
});
