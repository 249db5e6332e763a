// lab: 20 s
import type { Cluster } from '@muster/lab/cluster';
import { untilPrinted } from '@muster/lab/fixtures/podman-cluster';
import { waitFor } from '@muster/lab/lab';
import { useSharedCluster } from '@muster/lab/testing/shared-cluster';

jest.setTimeout(300_000);

let cluster: Cluster;
useSharedCluster((shared) => {
  cluster = shared;
});

afterEach(async () => {
  const names = (await (await cluster.api()).units()).map(({ name }) => name);
  if (names.length > 0) await cluster.destroy(names);
});

const sh = (command: string): Promise<string> => cluster.lab.sh(2, command);

function service(lines: readonly string[], fleet: readonly string[] = []): string {
  const machine = `MachineID=${cluster.at(2).id}`;
  return ['[Service]', ...lines, '[X-Fleet]', machine, ...fleet, ''].join('\n');
}

/** Waits until `list-units` shows this failure of the unit. */
function untilFailure(unit: string, failure: RegExp): Promise<void> {
  const command = `musterctl list-units --no-legend --fields=failure ${unit}`;
  return waitFor(
    `${unit} to show ${failure}`,
    async () => {
      const saw = await cluster.lab.sh(1, command);
      return failure.test(saw) ? { done: true, value: undefined } : { done: false, saw };
    },
    60_000,
  );
}

test('a command runs like its unit, and leaves no trace', async () => {
  const unit = 'checked@1.service';
  const script = [
    'test "$(cat $RUNTIME_DIRECTORY/uid)" = "$(id -u)"',
    'grep -q secret %d/password',
    `test %n = ${unit}`,
    'test ! -f /run/checked/hang || sleep 600',
    'test ! -f /run/checked/sick || { echo no database; exit 3; }',
  ];
  const file = service(
    [
      'DynamicUser=yes',
      'RuntimeDirectory=checked',
      'SetCredential=password:secret',
      "ExecStart=/bin/sh -c 'id -u >/run/checked/uid; exec sleep infinity'",
    ],
    [
      `Check=exec /bin/sh -ec '${script.join('; ')}'`,
      'CheckIntervalSec=500ms',
      'CheckTimeoutSec=2s',
    ],
  );
  const cursor = await sh("journalctl -n 0 --show-cursor | sed -n 's/^-- cursor: //p'");
  const logged = (filter: string): string =>
    `journalctl -o cat --after-cursor='${cursor}' ${filter}`;
  await cluster.launch([{ name: unit, file }]);
  await sh('touch /run/checked/sick');
  await untilFailure(unit, /^unhealthy: .*: 3\/NOTIMPLEMENTED$/);
  await untilPrinted(
    cluster.lab,
    2,
    logged('-u musterd | grep -c "excerpt.:.no database" || true'),
    '1',
  );
  await sh('systemctl kill --signal=KILL musterd; rm /run/checked/sick');
  await untilFailure(unit, /^-$/);
  await sh('touch /run/checked/hang');
  await untilFailure(unit, /: no answer in 2s$/);
  expect(await sh('stat -c %F /run/checked; ls /run/systemd/system | grep -c muster-check')).toBe(
    'directory\n1',
  );
  // The drop-in makes a killed command end later than its unit, as it can on a busy machine.
  const dropIns = '/etc/systemd/system/muster-check-.service.d';
  const slowEnd = '[Service]\nEnvironment=SLOW_END=1\nExecStopPost=/bin/sleep 2';
  await sh(`mkdir /root/slow; echo '${slowEnd}' >/root/slow/end.conf; mv /root/slow ${dropIns}`);
  const hangs = `grep -sc SLOW_END /proc/$(pgrep -nfx 'sleep 600')/environ; true`;
  await untilPrinted(cluster.lab, 2, hangs, '1');
  await cluster.destroy([unit]);
  await sh(`rm -r ${dropIns}`);
  const traces = `ls /run/systemd/system | grep muster-check; ls /run/muster/checks
    systemctl list-units --all --no-legend 'muster-check*'; pgrep -fx 'sleep 600'
    ${logged("_PID=1 | grep -E 'muster-check|Check of|^Reloading'")}; true`;
  await untilPrinted(cluster.lab, 2, traces, '');
});

test('a crash says what has failed, although systemd has begun the next run', async () => {
  // With its start limit, systemd would give up after five runs, and that would be the result.
  const always = ['Restart=always', 'RestartSec=0', '[Unit]', 'StartLimitIntervalSec=0'];
  const late = service(['ExecStart=/bin/sh -c "sleep 3; exit 3"', ...always]);
  const post = 'ExecStartPost=/bin/sh -c "sleep 1; exit 7"';
  const never = service(['ExecStart=/bin/sleep infinity', post, ...always]);
  const waits = service(['ExecStart=/bin/sleep infinity', post, 'Restart=always', 'RestartSec=1h']);
  await (
    await cluster.api()
  ).writeUnits(
    Object.entries({ late, never, waits }).map(([name, file]) => {
      return { name: `${name}.service`, file, desiredState: 'launched' };
    }),
  );
  const crashes = await waitFor(
    'the crashes',
    async () => {
      const value = (await cluster.states()).toSorted((a, b) => a.unit.localeCompare(b.unit));
      const isDone = value.filter(({ crash }) => crash?.exit !== undefined).length === 3;
      return isDone ? { done: true, value } : { done: false, saw: JSON.stringify(value) };
    },
    60_000,
  );
  const inPost = { result: 'exit-code', exit: { status: 7, option: 'ExecStartPost' }, upMs: 0 };
  expect(crashes).toMatchObject([
    { crash: { result: 'exit-code', exit: { code: 'exited', status: 3 } } },
    { crash: inPost },
    { crash: inPost },
  ]);
  expect(crashes[0]).not.toMatchObject({ crash: { upMs: 0 } });
  await untilFailure('waits.service', /^7\/NOTRUNNING in ExecStartPost=$/);
});
