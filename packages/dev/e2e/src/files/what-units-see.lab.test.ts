// lab: 120 s
// needs: root:podman
// suite: nightly
import { addBundleMounts } from '@muster/core/files/bundle-mounts';
import { mountLayoutOf } from '@muster/core/files/mounts';
import { pathExpander } from '@muster/core/files/paths';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { Cluster } from '@muster/lab/cluster';
import { countReloads, putFiles, untilPrinted } from '@muster/lab/fixtures/podman-cluster';
import { labSystems, longLease } from '@muster/lab/lab';

// Tests what muster relies on when systemd and podman give a unit its files.

jest.setTimeout(300_000);

/** Prints its version, and what it has been given. */
const program = (version: number): string => `#!/bin/sh
case "$1" in
  say) echo "$2 ${version}" >>/run/said ;;
  check) test -e /opt/shop/web ;;
  *) exec sleep infinity ;;
esac
`;

const service = (lines: string, fleet = 'Files=dist:/opt/shop'): string =>
  `[Service]\nExecStart=/opt/shop/web\n${lines}\n[X-Fleet]\nSticky=no\n${fleet}\n`;

/** Makes a root with a few programs. Its /bin and /lib64 are left to systemd's base links. */
const makeRoot = `mkdir -p root/usr/bin && cp -L /bin/sh /bin/sleep root/usr/bin &&
  for lib in $(ldd /bin/sh /bin/sleep | grep -o '/lib[^ ]*'); do
    mkdir -p root/usr$(dirname $lib) && cp -L $lib root/usr$lib; done`;

/** Prints each bundle of the store that has more or fewer entries than its manifest. */
const changesInStore = `cd /var/lib/muster/files/trees && for tree in *; do
  test $(find $tree/tree | wc -l) = $(tail -n +2 $tree/manifest | wc -l) || find $tree; done`;

// The machine with podman has the systemd of Debian 13.
describe.each(labSystems.map((each) => (each === 'trixie' ? 'podman' : each)))(
  'on %s',
  (system) => {
    let cluster: Cluster;
    const sh = (command: string): Promise<string> => cluster.lab.sh(1, `cd /srv && ${command}`);
    const ctl = (args: string): Promise<string> => sh(`musterctl ${args} 2>&1`);
    const put = (files: Record<string, string>): Promise<void> =>
      putFiles(
        cluster.lab,
        1,
        Object.fromEntries(Object.entries(files).map(([name, text]) => [`/srv/${name}`, text])),
      );
    const proc = (unit: string): string => `/proc/$(systemctl show -P MainPID ${unit})`;
    const prints = (command: string, text: string): Promise<void> =>
      untilPrinted(cluster.lab, 1, command, text);

    beforeAll(async () => {
      cluster = await Cluster.up(1, { system, ...longLease });
      await put({
        'dist/web': program(1),
        'dist/a.env': 'A=below\n',
        'b.env': 'B=relative\n',
        'shop.yaml': 'one\n',
      });
      await sh('chmod +x dist/web');
    });
    afterEach(() => prints(changesInStore, ''));
    afterAll(() => cluster?.lab.down());

    test('programs run in their destination with any user and sandbox, without a daemon-reload', async () => {
      const sandboxes = {
        user: 'User=nobody\nProtectSystem=strict',
        dynamic: 'DynamicUser=yes\nPrivateUsers=yes',
        plus: 'User=nobody\nExecStart=\nExecStart=+/opt/shop/web',
      };
      for (const [name, lines] of Object.entries(sandboxes)) {
        const fleet = 'Files=dist:/opt/shop\nCheck=exec /opt/shop/web check';
        await put({ [`${name}.service`]: service(`WorkingDirectory=/opt/shop\n${lines}`, fleet) });
      }
      await ctl('start user dynamic plus');
      for (const name of Object.keys(sandboxes))
        expect(await sh(`cat ${proc(name)}/cwd/a.env`)).toBe('A=below');
      await expect(sh(`touch ${proc('plus')}/cwd/new`)).rejects.toThrow('Read-only');
      const checks = (await cluster.states()).map(({ check }) => check?.status);
      expect(checks).toEqual(['passing', 'passing', 'passing']);
      expect([await sh('ls -A /opt/shop'), await countReloads(cluster.lab, 1)]).toEqual(['', 0]);
      await ctl('destroy user dynamic plus');
    });

    test('host paths, mounts inside a bundle and names work, and two versions run side by side', async () => {
      const lines = [
        'EnvironmentFile=/opt/shop/a.env\nEnvironmentFile=./b.env\nLoadCredential=key:./shop.yaml',
        'ExecReload=/opt/shop/web say reload\nExecStop=/opt/shop/web say stop',
        'TemporaryFileSystem=/opt/shop/tmp\nBindPaths=/var/tmp:/opt/shop/var/data',
      ].join('\n');
      const text = service(lines, 'Files=dist:/opt/shop\nFiles=shop.yaml:/opt/shop/etc/shop.yaml');
      await put({ 'old.service': text, 'new.service': text });
      expect((await ctl('verify old.service')).match(/old\.service:\d.*/g)).toEqual([
        expect.stringContaining('warning: dist/a.env may have secrets'),
        expect.stringContaining('warning: admins and all machines can read ./shop.yaml'),
      ]);
      await ctl('start old new');
      const root = `${proc('old')}/root`;
      expect(await sh(`grep -zE '^[AB]=' ${proc('old')}/environ | xargs -0`)).toBe(
        'A=below B=relative',
      );
      expect(
        await sh(`cat ${root}/opt/shop/etc/shop.yaml ${root}/run/credentials/old.service/key`),
      ).toBe('one\none');
      await sh(`touch ${root}/opt/shop/tmp/a ${root}/opt/shop/var/data/a`);
      await sh(
        'cp /etc/hosts /etc/hosts.new && echo ::9 late >>/etc/hosts.new && mv /etc/hosts.new /etc/hosts',
      );
      expect(await sh(`grep late ${root}/etc/hosts`)).toBe('::9 late');

      const before = await cluster.running(['old.service']);
      await put({ 'dist/web': program(2) });
      await ctl('start --replace new');
      await sh('systemctl restart musterd');
      await cluster.settled();
      await put({ 'dist/web': program(1), 'old.service': `${text}Reschedule=never\n` });
      await ctl('start --replace old');
      await sh('systemctl reload old && systemctl reload new');
      expect(await sh('cat /run/said')).toBe('stop 2\nreload 1\nreload 2');
      expect(await cluster.running(['old.service'])).toEqual(before);
      expect(await sh('musterctl list-units --no-legend --fields=active')).toBe('active\nactive');
      await ctl('destroy old new');
    });

    test('a destination that systemd would fail on stops nothing', async () => {
      await sh('touch /opt/file && mkdir /opt/fixed && mount -t tmpfs -o ro tmpfs /opt/fixed');
      const replace = async (destination: string): Promise<string> => {
        await put({
          'web.service': service('', `Files=dist:/opt/shop\nFiles=dist:${destination}`),
        });
        return ctl('start --replace web');
      };
      await replace('/opt/new/folder');
      const before = await cluster.running(['web.service']);
      await expect(replace('/opt/file')).rejects.toThrow(
        /\/opt\/file is a file on this machine.*runs on/,
      );
      await expect(replace('/opt/fixed/a')).rejects.toThrow(
        '/opt/fixed is on a read-only file system',
      );
      expect(await cluster.running(['web.service'])).toEqual(before);
      // The machine removes these mount points some time after the unit has left.
      expect(await sh('find /opt/new')).toBe('/opt/new\n/opt/new/folder');
      await ctl('destroy web');
      for (const destination of ['/opt/file', '/opt/fixed/a'])
        expect(
          (
            await cluster.lab.try(
              1,
              `systemd-run -q --wait --collect -p BindReadOnlyPaths=/srv/dist:${destination} true`,
            )
          ).status,
        ).toBe(226);
    });

    test('a unit whose bundle has vanished is not restarted', async () => {
      await put({
        'gone.txt': 'gone\n',
        'gone.service': service('', 'Files=dist:/opt/shop\nFiles=gone.txt:/opt/gone'),
      });
      await ctl('start gone');
      const before = await cluster.running(['gone.service']);
      await sh('rm -r $(dirname $(grep -lsx gone /var/lib/muster/files/trees/*/tree))');
      await expect(ctl('restart gone')).rejects.toThrow(
        'cannot fetch /opt/gone: no machine with it answers. It runs on as it was',
      );
      expect(await cluster.running(['gone.service'])).toEqual(before);
      await ctl('destroy gone');
    });

    test('a root is read-only even for root, has its data, and follows the names', async () => {
      await sh(makeRoot);
      const lines =
        'RootDirectory=./root\nProtectSystem=strict\nPrivateTmp=yes\nStateDirectory=jail\nRuntimeDirectory=%N';
      await put({
        'jail.service': service(lines, 'Files=dist:/opt/shop\nCheck=exec /opt/shop/web check'),
        'dynamic.service': service('RootDirectory=./root\nDynamicUser=yes\nStateDirectory=dynamic'),
        'named.service': service('', 'Files=dist:/opt/shop\nPorts=8080'),
      });
      await ctl('start jail dynamic');
      const root = `${proc('jail')}/root`;
      for (const folder of ['', '/etc', '/root', '/usr/bin'])
        await expect(sh(`touch ${root}${folder}/new`)).rejects.toThrow('Read-only');
      await sh(
        `touch ${root}/var/lib/jail/a ${root}/tmp/a ${root}/run/jail/a && test -e /var/lib/jail/a`,
      );
      await ctl('start named');
      await prints(
        `grep -ow -e named.muster -e ^127.0.0.1 ${root}/etc/hosts | xargs`,
        '127.0.0.1 named.muster',
      );
      await ctl('destroy jail dynamic named');
    });

    test("the added lines work in a user's systemd", async () => {
      const file = parseUnitFile(
        service(
          'Type=oneshot\nExecStart=\nExecStart=/tmp/shop/web say user',
          'Files=dist:/tmp/shop',
        ),
      );
      const placed = addBundleMounts(file, mountLayoutOf(file, pathExpander(null)), {
        unit: 'own.service',
        bundleAt: () => ({ digest: '', path: '/srv/dist' }),
        isUserManager: true,
        isNoexec: false,
        hostsFile: '',
      });
      await put({
        'home/.config/systemd/user/own.service': serializeUnitFile(placed.file),
        '../run/systemd/system/manager.service':
          '[Service]\nType=notify\nUser=nobody\nDelegate=yes\nRuntimeDirectory=user/65534\nEnvironment=HOME=/srv/home XDG_RUNTIME_DIR=/run/user/65534\nExecStart=/lib/systemd/systemd --user\n',
      });
      await sh('install -o nobody /dev/null /run/said && systemctl start manager');
      await sh(
        'setpriv --reuid nobody env XDG_RUNTIME_DIR=/run/user/65534 systemctl --user start own',
      );
      expect(await sh('systemctl stop manager && cat /run/said')).toBe('user 1');
    });

    test('a program runs from a store that is mounted noexec', async () => {
      await sh(
        'mount --bind -o noexec /var/lib/muster /var/lib/muster && systemctl restart musterd',
      );
      await cluster.settled();
      await put({ 'web.service': service(''), 'jail.service': service('RootDirectory=./root') });
      await ctl('start web jail');
      await expect(sh('set -- /var/lib/muster/files/trees/*/tree/web && $1 check')).rejects.toThrow(
        'Permission denied',
      );
      for (const unit of ['web', 'jail']) await prints(`cat ${proc(unit)}/comm`, 'sleep');
    });

    if (system !== 'podman') return;

    test('a container gets its image, volumes and environment, and old images go', async () => {
      const build = (version: number): Promise<string> =>
        sh(`rm -rf image && mkdir -p c/bin && cp /bin/busybox c/bin && ln -sf busybox c/bin/sh && echo ${version} >c/version &&
        tar -C c -c . | podman import -q --change 'CMD=["/bin/busybox","sleep","1d"]' - built &&
        podman push -q built oci:image && podman rmi built`);
      await build(1);
      await put({
        'conf/x': 'conf\n',
        'box.container':
          '[Container]\nImage=oci:./image\nRunInit=true\nVolume=./conf:/etc/x:ro,Z\nEnvironmentFile=./b.env\nTmpfs=/opt/shop/tmp\n[X-Fleet]\nFiles=dist:/opt/shop\n',
      });
      const inside = (command: string): Promise<string> =>
        sh(`podman exec systemd-box busybox ${command}`);
      await ctl('verify box.container');
      await ctl('start box.container');
      expect(await inside('cat /version /etc/x/x /opt/shop/a.env')).toBe('1\nconf\nA=below');
      expect(await inside('env')).toContain('B=relative');
      await expect(inside('touch /opt/shop/new')).rejects.toThrow('Read-only');
      const tags =
        'podman images localhost/muster-files --format "{{.Repository}} {{.Tag}}" | sed -n "s/.*muster-files //p"';
      const first = await sh(tags);
      await sh('podman exec systemd-box /opt/shop/web check');
      await ctl('destroy box');
      await sh(`rm -r /var/lib/muster/files/trees/${first}`);
      await build(2);
      await ctl('start box.container');
      expect(await inside('cat /version')).toBe('2');
      expect(await sh('podman images -q | sort -u | wc -l')).toBe('1');
      await ctl('destroy box');
    });
  },
);
