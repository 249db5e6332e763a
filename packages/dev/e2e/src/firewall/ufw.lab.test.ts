// suite: nightly
// needs: root:trixie
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { Lab, longLease, untilText } from '@muster/lab/lab';

jest.setTimeout(300_000);

const lab = new Lab();
afterAll(() => lab.down());

/** The lab's systems have no ufw, so this is the core of what `ufw enable` loads. */
const rules = `table ip filter {
  chain ufw-user-input { tcp dport { 22, 7450 } accept; }
  chain INPUT {
    type filter hook input priority 0; policy drop
    iifname lo accept; ct state established,related accept; jump ufw-user-input
  }
}`;

test('status follows the rules of ufw, until it is disabled', async () => {
  const cluster = await Cluster.up(1, { ...longLease, system: 'trixie', netAdmin: true }, lab);
  const file = readFileSync(
    join(import.meta.dirname, '../../../../../units/proxy/proxy.service'),
    'utf8',
  );
  await cluster.launch([{ name: 'proxy.service', file }]);
  const closedPorts = async (): Promise<string> =>
    (await lab.sh(1, 'musterctl status')).match(/(?<=ufw allow )\d+/g)?.join() ?? 'none';
  await lab.sh(1, `nft '${rules}' && mkdir /etc/ufw && echo ENABLED=yes >/etc/ufw/ufw.conf`);
  expect(await untilText(closedPorts, /\d/)).toBe('80,443');
  await lab.sh(
    1,
    'nft add rule filter ufw-user-input tcp dport 80 accept && touch /etc/ufw/user.rules',
  );
  await untilText(closedPorts, /^443$/);
  await lab.sh(1, 'echo ENABLED=no >/etc/ufw/ufw.conf');
  await untilText(closedPorts, 'none');
});
