// suite: nightly
// needs: root:trixie
// lab: 240 s
import { Lab, untilText } from '@muster/lab/lab';
import { undoProgram } from '@muster/updates/undo/update-undo';

/*
 * The guard runs on a real systemd, beside a stand-in for musterd, which reaches its cluster while
 * /run/has-cluster exists. The lab's bridge is the gateway.
 */

jest.setTimeout(300_000);

const lab = new Lab();
let gateway: string;

const sh = (script: string): Promise<string> => lab.sh(1, `set -e; ${script}`);
const status = (): Promise<string> => sh('perl /root/undo.pl status | xargs');
const guardLog = (): Promise<string> =>
  sh('journalctl -I -u muster-update-guard -t muster-update-guard -o cat');
const update =
  'cp /usr/bin/sleep /usr/bin/new; mv /usr/bin/new /usr/bin/database; touch /usr/updated';

async function protect({ quorum = 0, servers = '', sticky = '', script = update }): Promise<void> {
  await sh(`ip route replace default via ${gateway}; systemctl start musterd database
    perl /root/undo.pl protect 1 ${quorum} '${servers}' '${sticky}' sh -c '${script}' || true`);
}

async function expectUndo(cause: string): Promise<void> {
  await untilText(status, `cause ${cause} id 1 state rebooted`);
  await sh('test ! -e /usr/updated');
  await untilText(() => sh('systemctl is-active multi-user.target'), 'active');
}

beforeAll(async () => {
  await lab.up(1, { system: 'trixie', etcd: 0, netAdmin: true });
  gateway = (await lab.machine(1)).address.replace(/\d+$/, '1');
  await lab.try(1, 'cat >/root/undo.pl', undoProgram());
  const musterd = `while sleep 1; do
    if [ -e /run/has-cluster ]; then cut -d' ' -f1 /proc/uptime >/run/muster-undo/contact; fi
  done`;
  await lab.try(1, 'cat >/root/musterd', musterd);
  await sh(`cd /etc/systemd/system; cp /usr/bin/sleep /usr/bin/database; mkdir muster-update-guard.service.d
    printf '[Service]\\nExecStart=sh /root/musterd\\n' >musterd.service
    printf '[Service]\\nExecStart=sh -c "exec database infinity"\\n' >database.service
    printf '[Service]\\nEnvironment=MUSTER_GUARD_SECONDS=20\\n' >muster-update-guard.service.d/test.conf`);
});

afterAll(() => lab.down());

test('waits while only the other servers are down, but not once the gateway is silent too', async () => {
  const servers = `${gateway.replace(/1$/, '99')}:2379`;
  await protect({ quorum: 1, servers, script: `${update}; systemctl stop musterd` });
  await untilText(guardLog, /fault: musterd-down/);
  await sh('systemctl start musterd');
  await untilText(guardLog, /the fault has ended$/);
  expect(await status()).toBe('id 1 state kept');
  await lab.cut(1);
  await expectUndo('no-network');
  await lab.mend(1);
});

test('a single server undoes an update that cuts its network', async () => {
  await sh('touch /run/has-cluster');
  await protect({ script: `${update}; ip route add blackhole ${gateway}` });
  await expectUndo('no-network');
});

test('a single server undoes an update after which its etcd does not answer', async () => {
  await protect({});
  await expectUndo('cannot-join');
});

test('undoes an installation that was killed', async () => {
  await protect({ script: `${update}; kill -KILL $PPID` });
  await expectUndo('interrupted');
});

describe('after an update of systemd', () => {
  const script = `${update}; cd /usr/lib/systemd; cp systemd new; mv new systemd`;

  test.each([
    ['an order', script, 'perl /root/undo.pl undo; perl /root/undo.pl undo; reboot', 'ordered'],
    ['a killed installation', `${script}; kill -KILL $PPID`, '', 'interrupted'],
  ])('services stop before the old files return, after %s', async (_, script, order, cause) => {
    await sh(`rm -f /root/stopped; ${cause === 'ordered' ? 'touch' : 'rm -f'} /run/has-cluster
      systemd-run -p 'ExecStop=sh -c "sleep 3; ls /usr/updated >/root/stopped"' sleep infinity`);
    await protect({ script });
    await lab.try(1, order || 'true');
    await expectUndo(cause);
    expect(await sh('cat /root/stopped')).toBe('/usr/updated');
  });

  test('a power cut during the installation ends with the old files', async () => {
    await sh(
      `systemd-run perl /root/undo.pl protect 1 0 '' '' sh -c '${script}; touch /run/begun; sleep infinity'`,
    );
    await untilText(() => sh('ls /run'), /begun/);
    await lab.kill(1);
    await lab.boot(1);
    await expectUndo('interrupted');
    expect(await sh('tr "\\0" " " </.muster-undo/state')).toContain('deferred');
  });

  test('a power cut before the shutdown does not prevent the undo', async () => {
    await sh('touch /run/has-cluster');
    await protect({ script });
    await sh('perl /root/undo.pl undo; test -e /usr/updated');
    expect(await status()).toBe('cause ordered id 1 state undone');
    await lab.kill(1);
    await lab.boot(1);
    await expectUndo('ordered');
  });
});

test('refuses once a sticky unit has run its new program', async () => {
  await sh('touch /run/has-cluster');
  await protect({ sticky: 'database.service' });
  expect(await status()).toBe('id 1 state kept');
  await sh('systemctl restart database; systemctl stop musterd');
  await untilText(
    status,
    'cause musterd-down detail database.service id 1 refusal sticky-program-ran state kept',
  );
  await sh('systemctl stop database; perl /root/undo.pl undo; test -e /usr/updated');
});

test.each([
  ['3.5.2', 'id 1 state kept'],
  ['3.6.0', 'detail muster-etcd.service id 1 refusal sticky-program-ran state kept'],
])('after etcd has gone from 3.5.1 to %s, the status is: %s', async (version, expected) => {
  await sh(`touch /run/has-cluster; cp /etc/systemd/system/database.service /etc/systemd/system/muster-etcd.service
    printf '#!/bin/sh\\necho etcd Version: 3.5.1\\n' | install -D /dev/stdin /usr/lib/muster/etcd`);
  await protect({ script: `sed -i s/3.5.1/${version}/ /usr/lib/muster/etcd` });
  await sh('systemctl restart muster-etcd');
  expect(await status()).toBe(expected);
});
