// lab: 150 s
// needs: root:bare-trixie sshd curl
// suite: nightly
import { Lab, untilText } from '@muster/lab/lab';
import { Laptop } from '../setup/laptop.ts';

jest.setTimeout(1_200_000);

const lab = new Lab();
const laptop = new Laptop(lab);

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('setup --encryption installs WireGuard, also on a later host, and its rules for ufw suffice', async () => {
  await laptop.boot(2, 'bare-trixie', 'ufw wireguard-tools wireguard-go');
  await lab.sh(
    2,
    `set -e; DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install ufw
    ufw allow 22222/tcp; ufw --force enable`,
  );
  const said = await laptop.sh('musterctl setup --yes m1 --encryption');
  expect(said).toMatch(/Set up encryption: [^]*encryption=on/);
  expect(await laptop.sh('musterctl setup --yes --ufw m1 m2')).toContain('encryption=on');
  await untilText(() => lab.sh(2, 'wg show muster0 latest-handshakes'), /\s[1-9]\d+$/);
  expect(await lab.sh(2, 'dpkg -l')).not.toContain('linux-image');
});
