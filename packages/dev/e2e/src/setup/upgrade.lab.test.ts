// lab: 150 s
// needs: root:bare-trixie sshd release:3bfc87dc
// suite: nightly
import { copyFileSync } from 'node:fs';
import { Lab } from '@muster/lab/lab';
import { version } from '@muster/lab/packages';
import { buildOf } from '@muster/lab/releases';
import { Laptop } from './laptop.ts';

jest.setTimeout(1_200_000);

const lab = new Lab();
const laptop = new Laptop(lab);
const onBoth = (command: string) => Promise.all([1, 2].map((each) => lab.sh(each, command)));

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('setup upgrades a cluster of 0.3.0, restarts no unit, and closes no port', async () => {
  const deb = `${laptop.directory}/old.deb`;
  copyFileSync(`${await buildOf('3bfc87dc', '--deb')}/muster.deb`, deb);
  await laptop.boot(2, 'bare-trixie', '');
  await onBoth(`apt-get -qy --no-install-recommends install ${deb}`);
  const { address } = await lab.machine(1);
  await lab.sh(1, `musterctl init --address ${address}`);
  const { token } = JSON.parse(await lab.sh(1, 'musterctl token create worker -o json'));
  await lab.sh(2, `musterctl join ${address} ${token}`);
  await lab.sh(
    1,
    `cd; printf '[Service]\\nExecStart=sleep infinity\\n[X-Fleet]\\nGlobal=true\\n' >kept.service
    musterctl start kept.service`,
  );
  const pids = await onBoth('systemctl show -P MainPID kept');
  expect(pids).not.toContain('0');

  const said = await laptop.sh('musterctl setup --yes m1 m2 --install nftables');
  expect(said).toMatch(/m1 .* server +upgrade to muster.*\nm2 .* worker +upgrade to muster/);
  expect(await laptop.sh('musterctl list-machines --no-legend --fields=version')).toBe(
    `${version}\n${version}`,
  );
  expect(await onBoth('command -v rsync')).toEqual(['/usr/bin/rsync', '/usr/bin/rsync']);
  expect(await laptop.sh('musterctl cluster')).not.toContain('firewall=on');
  await laptop.sh('musterctl cluster set firewall=on --yes');
  expect(await onBoth('systemctl show -P MainPID kept')).toEqual(pids);
});
