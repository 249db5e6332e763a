import { askExampleWeb, putExampleWeb } from '@muster/lab/fixtures/example-web';
import { Lab, waitFor } from '@muster/lab/lab';

jest.setTimeout(300_000);

const lab = new Lab();
// The lab's own musterd is removed with its configuration and state, so that --dev starts from
// nothing.
beforeAll(async () => {
  await lab.up(1);
  await lab.sh(
    1,
    'systemctl stop musterd; rm -rf /var/lib/muster /run/muster /etc/muster/musterd.yaml',
  );
});
afterAll(() => lab.down());

const startDev = (unit: string): Promise<string> =>
  lab.sh(1, `systemd-run -q --unit=${unit} musterd --dev`);

async function waitForMember(): Promise<void> {
  await waitFor(
    'this machine in musterctl list-machines',
    async () => {
      const ran = await lab.try(1, 'musterctl list-machines --no-legend');
      return ran.status === 0 && ran.stdout.trim().split('\n').length === 1 && ran.stdout !== ''
        ? { done: true, value: undefined }
        : { done: false, saw: `${ran.stdout}${ran.stderr}` };
    },
    30_000,
  );
}

const mainPid = (unit: string): Promise<string> => lab.sh(1, `systemctl show -P MainPID ${unit}`);

test('musterd --dev starts a cluster of one machine without configuration, and etcd ends with it', async () => {
  await startDev('dev-1');
  await waitForMember();
  await lab.sh(
    1,
    `printf '[Service]\\nExecStart=/bin/sleep infinity\\n' > /tmp/hello.service; musterctl start /tmp/hello.service`,
  );
  const pid = await mainPid('hello.service');
  expect(Number(pid)).toBeGreaterThan(0);
  expect(await lab.sh(1, 'stat -c %a /var/lib/muster/etcd')).toBe('700');
  expect(await lab.sh(1, 'ss -Hltn | wc -l')).toBe('0');

  await lab.sh(1, 'systemctl kill -s KILL --kill-whom=main dev-1');
  await waitFor(
    'no etcd to be left',
    async () => {
      const left = (await lab.try(1, 'grep -lx etcd /proc/[0-9]*/comm')).stdout.trim();
      return left === '' ? { done: true, value: left } : { done: false, saw: `etcd ${left}` };
    },
    30_000,
  );
  expect(await mainPid('hello.service')).toBe(pid);

  await startDev('dev-2');
  await waitForMember();
  expect(await lab.sh(1, 'musterctl list-units --no-legend --fields=unit,active,sub')).toMatch(
    /^hello\.service\s+active\s+running$/,
  );
  expect(await mainPid('hello.service')).toBe(pid);

  await lab.sh(1, 'systemctl stop dev-2');
  expect(await mainPid('hello.service')).toBe(pid);
});

test('a second musterd on the same machine exits with one sentence', async () => {
  await startDev('dev-3');
  await waitForMember();
  const second = await lab.try(1, 'musterd --dev');
  expect({ status: second.status, lines: second.stderr.trim().split('\n').length }).toEqual({
    status: 1,
    lines: 1,
  });
  expect(second.stderr).toMatch(/^musterd: /);
});

test('the example web server runs with --dev', async () => {
  await lab.sh(1, 'systemctl is-active dev-3 || systemd-run -q --unit=dev-3 musterd --dev');
  await waitForMember();
  await putExampleWeb(lab, 1);
  await lab.sh(1, 'musterctl start /srv/example/web@1');
  expect(await askExampleWeb(lab, 1)).toMatch(/^web@1 on /);
  await lab.sh(1, 'musterctl destroy web@1');
});

test("the example web server runs in an ordinary user's systemd", async () => {
  await putExampleWeb(lab, 1);
  await lab.sh(
    1,
    `set -e; useradd -m -u 4321 someone; systemctl start user@4321
     setpriv --reuid 4321 --regid 4321 --clear-groups env HOME=/home/someone XDG_RUNTIME_DIR=/run/user/4321 sh -ec '
       systemd-run -q --user -p Type=notify -p NotifyAccess=all musterd --dev --user
       musterctl --endpoint unix:/run/user/4321/muster/muster.sock --timeout 60 start /srv/example/web@2'`,
  );
  expect(await askExampleWeb(lab, 1)).toMatch(/^web@2 on /);
});
