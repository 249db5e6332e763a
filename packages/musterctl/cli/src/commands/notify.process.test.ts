import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { useCliCluster } from '../testing/cli-cluster.ts';

const cli = useCliCluster();
const url = 'http://127.0.0.1:9/planted';

test.each(['utf8', 'utf16le'] as const)(
  'a URL that Notepad has saved as %s is stored, and not shown',
  async (encoding) => {
    writeFileSync(join(cli().dir, 'url.txt'), `\ufeff${url}\r\n`, encoding);
    expect(await cli().musterctl('notify', 'set', '--webhook', 'url.txt')).toEqual({
      status: 0,
      out: 'Messages:  to a webhook, as json, after 1min\nHeartbeat: none\n',
      err: '',
    });
    expect((await cli().cluster.units.notify.read())?.urls.webhook).toBe(url);
  },
);

test('a URL as an argument is refused, and not repeated', async () => {
  const { status, err } = await cli().musterctl('notify', 'set', '--webhook', url);
  expect([status, err.includes('planted')]).toEqual([2, false]);
  expect(await cli().cluster.units.notify.read()).toBeNull();
});
