// lab: 110 s
// needs: etcdctl root:bare-trixie deb
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { RestoreLab } from './restore-lab.ts';

// A server and a worker change after a backup, and both lose power before it is restored.

jest.setTimeout(400_000);

const [m1, w1] = [1, 2];
const lab = new Lab();
const test = sequenceIn(lab);
let server: string;
let worker: string;

const sh = (command: string): Promise<string> => lab.sh(m1, `cd /root; set -e; ${command}`);
const isActive = (machine: number): Promise<string> =>
  lab.sh(machine, 'systemctl show -P ActiveState db.service');
const asBob = async (): Promise<number | null> =>
  (await lab.try(m1, 'musterctl --cluster /root/bob token list')).status;

afterAll(() => lab.down());

test('after the backup, data move, a password changes, a job runs and a login is revoked', async () => {
  const machines = await RestoreLab.up(lab, ['server', 'worker']);
  [server, worker] = [machines.at(m1).name, machines.at(w1).name];
  await sh(`echo '[Service]\nExecStart=sleep inf\nLoadCredential=key\n[X-Fleet]\nSticky=yes' >db.service
    echo '[Service]\nType=oneshot\nExecStart=true\n[X-Fleet]\nOnce=yes' >job.service
    printf old | musterctl credential set key
    musterctl cordon ${worker}; musterctl start db.service; musterctl uncordon ${worker}
    token=$(musterctl token create admin bob | grep -o 'muster1_\\w*')
    musterctl login --directory /root/bob ${machines.at(m1).address} $token
    musterctl backup b`);
  expect(await asBob()).toBe(0);
  await sh(`musterctl certificate revoke bob
    musterctl move --without-data db ${worker}
    printf new | musterctl credential set --no-restart key
    musterctl start job.service`);
  await untilText(() => lab.sh(w1, 'cat /var/lib/muster/credstore/key'), 'new');
  await untilText(() => sh('cat /var/lib/muster/revocations.json'), /bob/);
  const notes = (machine: number): Promise<string> =>
    lab.sh(machine, 'cat /var/lib/muster/notes.json');
  await untilText(async () => (await notes(m1)) + (await notes(w1)), /job\.service/);
});

test('the restore keeps the revocation, and accept names all that differs', async () => {
  await sh('systemctl disable --now muster-etcd; rm -r /var/lib/muster/etcd/data');
  await Promise.all([m1, w1].map((machine) => lab.kill(machine)));
  await Promise.all([m1, w1].map((machine) => lab.boot(machine)));
  expect(await sh('musterctl restore b --yes')).toContain('Valid in the backup, but revoked: bob.');
  expect(await asBob()).not.toBe(0);
  const preview = await untilText(() => sh('musterctl accept --dry-run'), /secret key/);
  expect(preview).toContain(`db.service has moved from ${server} to ${worker} since the backup`);
  expect(preview).toContain(`The secret key is newer on ${worker}`);
  expect(preview).toContain('The backup lacks the last run of job.service');
  expect(preview).toContain('revoked: bob.');
  expect(preview).not.toMatch(/data are old|No server knows/);
});

test('the unit starts with its data and the newer password, until the backup is to win', async () => {
  await sh('musterctl accept --yes');
  await untilText(() => isActive(w1), 'active');
  expect(await sh('journalctl -qb -u db.service')).toBe('');
  expect(await lab.sh(w1, 'cat /run/credstore/key')).toBe('new');
  expect(await sh('musterctl status')).toContain('The secret key is newer');
  expect(await sh('musterctl accept --yes --replace key')).toContain('being restarted');
  const seen =
    'cat /proc/$(systemctl show -P MainPID db)/root/run/credentials/db.service/key; true';
  await untilText(() => lab.sh(w1, seen), 'old');
  await untilText(() => sh('musterctl status | grep -c "What is wrong" || true'), '0');
});

test('leave names the sticky unit first, and gives its data up only if it is told to', async () => {
  const warning = 'the data of db.service stay here';
  expect(await lab.sh(w1, 'musterctl leave --dry-run')).toContain(warning);
  const asked = await lab.try(w1, 'echo n | script -qec "musterctl leave" /dev/null');
  expect([asked.status, asked.stdout]).toEqual([1, expect.stringContaining('Leave?')]);
  for (const leave of ['musterctl leave', 'script -qec "musterctl leave --yes" /dev/null'])
    await expect(lab.sh(w1, `${leave} >&2`)).rejects.toThrow('up with --without-data');
  expect(await isActive(w1)).toBe('active');
  expect(await lab.sh(w1, 'musterctl leave --without-data 2>&1')).toContain(warning);
  expect(await isActive(w1)).toBe('inactive');
});
