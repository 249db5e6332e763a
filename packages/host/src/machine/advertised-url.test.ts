import { advertisedApiUrl, certificateHostOfUrl } from './advertised-url.ts';

test.each<[string, readonly string[], string | null, boolean, string | null]>([
  ['only a unix socket', ['unix:/run/muster/muster.sock'], '10.0.0.5', false, null],
  ['one address', ['unix:/s', 'tcp:10.0.0.5:49153'], '10.0.0.9', false, 'http://10.0.0.5:49153'],
  ['every address', ['tcp:0.0.0.0:49153'], '10.0.0.5', true, 'https://10.0.0.5:49153'],
  ['every IPv6 address', ['tcp:[::]:49153'], 'fd00::5', true, 'https://[fd00::5]:49153'],
  ['every address of a machine without one', ['tcp:0.0.0.0:49153'], null, true, null],
])('the URL for other machines if the API listens on %s', (_name, bound, address, isTls, url) => {
  expect(advertisedApiUrl(bound, address, isTls)).toBe(url);
});

test.each([
  ['tcp:10.0.0.5:49153', '10.0.0.5'],
  ['tcp:box.example:49153', 'box.example'],
  ['tcp:[fd00::5]:49153', 'fd00::5'],
  ['tcp:[fe80::5%eth0]:49153', 'fe80::5'],
])('the host of %s for a certificate is %s', (bound, host) => {
  expect(certificateHostOfUrl(advertisedApiUrl([bound], null, true) ?? '')).toBe(host);
});
