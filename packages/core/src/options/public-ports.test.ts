import { isPublicAddress } from '../model/firewall.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { firewallPortsOf } from './public-ports.ts';
import { parseRequirements } from './requirements.ts';

function summary(name: string, text: string): string {
  const { closed, open, hasAutoPort, unknown } = firewallPortsOf(name, text);
  const [shut, left] = [closed, open].map((all) => all.map((p) => `${p.port}/${p.protocol}`));
  return `${[...(hasAutoPort ? ['auto'] : []), ...(shut ?? [])].join()} | ${[...(left ?? []), ...unknown].join()}`;
}

test.each([
  ['a.service', '[X-Fleet]\nPorts=auto 5432 53/udp', 'auto,5432/tcp,53/udp | '],
  ['a.service', '[X-Fleet]\nPorts=53 53/udp\nPublicPorts=53/udp', '53/tcp | 53/udp'],
  ['a.service', '[X-Fleet]\nPorts=80-82\nPublicPorts=81-90', '80/tcp | 81/tcp,82/tcp'],
  ['a.service', '[X-Fleet]\nPorts=25\nPublicPorts=25\nPublicPorts=', '25/tcp | '],
  ['a.service', '[X-Fleet]\nPorts=127.0.0.1:80 [::1]:81', ' | '],
  ['a@25.service', '[X-Fleet]\nPorts=%i 26\nPublicPorts=%i', '26/tcp | 25/tcp'],
  ['a.service', '[X-Fleet]\nPorts=80 443\nProxy=haproxy', ' | 80/tcp,443/tcp'],
  ['a.socket', '[Socket]\nListenStream=8080\nBindToDevice=eth0', '8080/tcp | '],
  ['a.socket', '[Socket]\nListenStream=8080\nListenDatagram=69', '8080/tcp,69/udp | '],
  ['a.service', '[Container]\nPublishPort=8080:80\nPublishPort=90', '8080/tcp | PublishPort=90'],
  ['a.service', '[X-Container]\nPublishPort=8080:80\nPublishPort=127.0.0.1::9', '8080/tcp | '],
  ['a.service', '[Container]\nPublishPort=${PORT}:80\n[X-Fleet]\nPorts=auto', 'auto | '],
])('the firewall sorts the ports of %s with %j', (name, text, expected) => {
  expect(summary(name, text)).toBe(expected);
});

test.each(['80', '8080/udp', 'auto', 'http', '10.0.0.1:8080'])(
  'PublicPorts=%s is refused beside PublishPort=8080:80',
  (word) => {
    const text = `[Container]\nImage=a\nPublishPort=8080:80\n[X-Fleet]\nPublicPorts=8080 ${word}`;
    expect(parseRequirements(parseUnitFile(text), 'a.service').problems).toEqual([
      expect.stringContaining(`PublicPorts=${word} is no fixed port of this unit`),
    ]);
  },
);

test('only addresses that the internet reaches are public', () => {
  const all =
    '10.1.2.3 172.15.0.1 172.16.0.1 172.32.0.1 192.168.0.1 100.64.0.1 100.128.0.1 fd00::1 2001:db8::1';
  expect(all.split(' ').filter(isPublicAddress).join(' ')).toBe(
    '172.15.0.1 172.32.0.1 100.128.0.1 2001:db8::1',
  );
});
