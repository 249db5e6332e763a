// lab: 200 s
// needs: root:bare-trixie sshd curl
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { Laptop } from '../setup/laptop.ts';

// Like Ubuntu 26.04, the host has the Rust coreutils, sudo-rs, and a mirror without Debian's etcd.
// The tools come from Debian's next release, because those of Debian 13 are much older than Ubuntu's.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const inDatabase = (line: string) => laptop.sh(`musterctl run db -- sh -c '${line}'`);

/** Ubuntu keeps GNU's cp, mv and rm. */
const replaceTools = `set -e
  DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install rust-coreutils sudo sudo-rs busybox
  for tool in /usr/lib/cargo/bin/coreutils/*; do
    case \${tool##*/} in cp | mv | rm) ;; *) cp -sf --remove-destination "$tool" /usr/bin ;; esac
  done
  install -m 4755 /usr/lib/cargo/bin/sudo /usr/bin/sudo`;

const addUser = `set -e; useradd -m -p '*' kim; echo 'kim ALL=NOPASSWD: ALL' >/etc/sudoers.d/kim
  install -Do kim /root/.ssh/authorized_keys /home/kim/.ssh/authorized_keys`;

const database = `[Service]
ExecStart=sleep infinity
StateDirectory=db
WorkingDirectory=/var/lib/db
[X-Fleet]
Sticky=yes
DiskMax=64M
Backup=daily
MinReadySec=0`;

/** Moves etcd from the mirror to a server on the host, which replaces the public sources. */
async function moveEtcdToArchive(): Promise<void> {
  const urls = ['missing', 'forged', 'etcd'].map((name) => `http://127.0.0.1:8099/${name}`);
  await sh(
    'mkdir archive; mv mirror/pool/main/e/etcd/*.deb archive/etcd; echo other >archive/forged',
    laptop.directory,
  );
  await lab.sh(1, `systemd-run busybox httpd -f -p 127.0.0.1:8099 -h ${laptop.directory}/archive`);
  await laptop.sh(
    `sed -i '/^etcd-/s| http.*| ${urls.join(' ')}|' lib/node_modules/muster/packaging/downloads`,
  );
}

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('setup works through sudo-rs, and takes etcd from the first source with its checksum', async () => {
  const packages =
    'nodejs restic e2fsprogs busybox rust-coreutils/forky sudo-rs/forky libc-bin/forky';
  await laptop.boot(1, 'bare-trixie', packages, { storage: true, otherRelease: 'forky' });
  await lab.sh(1, replaceTools);
  await lab.sh(1, addUser);
  await moveEtcdToArchive();
  await laptop.sh('musterctl setup --yes kim@m1 --install nodejs,restic,e2fsprogs');
  expect(await laptop.sh('ssh kim@m1 "df --version; sudo --version"')).toMatch(/uutils[^]*sudo-rs/);
  await lab.sh(1, `cmp /var/cache/muster-etcd.deb ${laptop.directory}/archive/etcd`);
});

test('an application serves its page', async () => {
  await laptop.sh(`mkdir notes; cd notes; echo '{}' >package.json
    echo 'require("http").createServer((_, res) => res.end("Notes")).listen(process.env.PORT)' >index.js
    musterctl new node --no-build; musterctl apply --yes units`);
  const { address } = await lab.machine(1);
  const page = `musterctl routes --ca >ca.pem; curl -fsS --cacert ca.pem --connect-to ::${address}: https://notes.localhost/`;
  await untilText(() => laptop.sh(page), 'Notes');
});

test('DiskMax= limits a unit', async () => {
  await lab.sh(1, 'mkdir /mnt/shared/backups');
  await laptop.sh(`mkdir db; echo '${database}' >db/db.service
    printf 'RESTIC_REPOSITORY=/mnt/shared/backups\\nRESTIC_PASSWORD=secret\\n' | musterctl credential set db-backup.env
    musterctl apply --yes --project db db`);
  await expect(inDatabase('head -c 65M /dev/zero >large')).rejects.toThrow(
    /No space left|no storage space/,
  );
  await inDatabase('rm large');
});

test('a backup is restored', async () => {
  await inDatabase('echo saved >row');
  await laptop.sh('musterctl data backup db');
  await inDatabase('echo damaged >row');
  await laptop.sh('musterctl data restore --yes db');
  expect(await inDatabase('cat row')).toMatch(/^saved$/m);
});
