// lab: 100 s
// needs: root:trixie
// suite: nightly
import { createHash } from 'node:crypto';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { labSystems, waitFor } from '@muster/lab/lab';
import { fetchMetrics, total } from '@muster/lab/prometheus';

/** Units that systemd does not simply start or stop on request. */

jest.setTimeout(300_000);

let cluster: Cluster;

/** Returns the state of a unit in systemd, for example `active running`. */
const stateOf = async (unit: string): Promise<string> =>
  (await cluster.lab.sh(1, `systemctl show -P ActiveState -P SubState ${unit}`)).replace('\n', ' ');

async function becomes(unit: string, state: string): Promise<void> {
  await waitFor(
    `${unit} to be ${state}`,
    async () => {
      const saw = await stateOf(unit);
      return saw === state ? { done: true, value: undefined } : { done: false, saw };
    },
    30_000,
  );
}

/** Waits until systemd has a job of this type for the unit. */
async function hasJob(unit: string, type: string): Promise<void> {
  await waitFor(
    `systemd to have a ${type} job for ${unit}`,
    async () => {
      const saw = await cluster.lab.sh(1, 'systemctl list-jobs --no-legend --plain');
      const isThere = saw.split('\n').some((line) => line.includes(` ${unit} ${type} `));
      return isThere ? { done: true, value: undefined } : { done: false, saw };
    },
    30_000,
  );
}

/** @returns the output of musterctl. @throws if it fails */
async function musterctl(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await cluster.lab.musterctl(args);
  if (status !== 0) throw new Error(`musterctl ${args.join(' ')} ended with ${status}:\n${stderr}`);
  return stdout;
}

/** Waits for three more passes of the agent. By then it has a list of units that it keeps using. */
async function untilListIsKept(): Promise<void> {
  const socket = await cluster.lab.socket(1);
  const passes = async (): Promise<number> =>
    total(await fetchMetrics(socket), 'muster_loop_passes_total', 'agent');
  const before = await passes();
  await waitFor(
    'three passes of the agent',
    async () => {
      const saw = (await passes()) - before;
      return saw >= 3 ? { done: true, value: undefined } : { done: false, saw: `${saw} passes` };
    },
    30_000,
  );
}

describe.each(labSystems)('on %s', (system) => {
  beforeAll(async () => {
    cluster = await Cluster.up(1, { system });
  });
  afterAll(() => cluster?.lab.down());

  test('a unit is stopped by its old file, between the stop and start of a dependent', async () => {
    const setUp = (name: string, text: string, unit = '') => ({
      name,
      file: `[Unit]\n${unit}\n[Service]\nType=oneshot\nRemainAfterExit=yes\nEnvironment=WHAT=${text}
ExecStart=/bin/sh -c "echo +$WHAT >>/run/steps"\nExecStop=/bin/sh -c "echo -$WHAT >>/run/steps"\n`,
    });
    await cluster.launch([setUp('rule.service', '80')]);
    await cluster.launch([
      setUp('user.service', 'user', 'Requires=rule.service\nAfter=rule.service'),
    ]);
    await cluster.launch([{ ...setUp('rule.service', '443'), replace: true }]);
    await becomes('user.service', 'active exited');
    expect(await cluster.lab.sh(1, 'xargs </run/steps')).toBe('+80 +user -user -80 +443 +user');
    await cluster.destroy(['user.service', 'rule.service']);
  });

  test.each(['Requires', 'BindsTo'])(
    'a unit of the host with %s= runs after a change of the stop command',
    async (option) => {
      const db = (version: number) => ({
        name: 'db.service',
        file: `[Service]\nExecStart=/bin/sleep infinity\nExecStop=/bin/echo ${version}\n`,
      });
      await cluster.launch([db(1)]);
      const needs = `-p ${option}=db.service -p After=db.service`;
      await cluster.lab.sh(1, `systemd-run --collect -u of-host ${needs} sleep infinity`);
      await cluster.launch([{ ...db(2), replace: true }]);
      await becomes('of-host.service', 'active running');
      await cluster.destroy(['db.service']);
    },
  );

  test('a socket is changed while its service runs', async () => {
    const socket = (port: number) => ({
      name: 'api.socket',
      file: `[Socket]\nListenStream=127.0.0.1:${port}\n`,
    });
    await cluster.launch([socket(7101), sleeper('api.service')]);
    await cluster.launch([{ ...socket(7102), replace: true }]);
    await becomes('api.service', 'active running');
    expect(await stateOf('api.socket')).toBe('active running');
    await cluster.destroy(['api.socket', 'api.service']);
  });

  test.each<[string, string]>([
    ['destroyed', 'destroy'],
    ['stopped', 'stop'],
  ])('a unit that is %s while a restart stops it is not started again', async (_, verb) => {
    const unit = `again-${verb}.service`;
    const file = [
      '[Service]',
      'ExecStart=/bin/sh -c "echo begun; exec sleep infinity"',
      'ExecStop=/bin/sh -c "until test -e /run/may-end; do sleep 0.05; done"',
      '',
    ].join('\n');
    await cluster.lab.sh(1, 'rm -f /run/may-end');
    await cluster.launch([{ name: unit, file }]);
    await musterctl('restart', '--no-block', unit);
    await hasJob(unit, 'restart');
    await musterctl(verb, '--no-block', unit);
    await hasJob(unit, 'stop');
    await cluster.lab.sh(1, 'touch /run/may-end');
    await becomes(unit, 'inactive dead');
    const said = await cluster.lab.sh(1, `journalctl -u ${unit} -o cat --no-pager`);
    expect(said.split('\n').filter((line) => line === 'begun')).toHaveLength(1);
  });

  // The agent gets no sign that the stop has begun, so its list of units still says `active`.
  test('start starts a unit that systemctl is stopping', async () => {
    const unit = 'stopping.service';
    const file = [
      '[Service]',
      'ExecStart=/bin/sleep infinity',
      'ExecStop=/bin/sh -c "until test -e /run/may-end; do sleep 0.05; done"',
      '',
    ].join('\n');
    await cluster.lab.sh(1, 'rm -f /run/may-end');
    await cluster.launch([{ name: unit, file }]);
    await untilListIsKept();
    await cluster.lab.sh(1, `systemctl stop --no-block ${unit}`);
    await becomes(unit, 'deactivating stop');
    await musterctl('start', '--no-block', unit);
    await hasJob(unit, 'start');
    await cluster.lab.sh(1, 'touch /run/may-end');
    await becomes(unit, 'active running');
    await cluster.destroy([unit]);
  });

  test('start starts a unit whose next restart would hit the start limit', async () => {
    const unit = 'last-try.service';
    const file = [
      '[Unit]',
      'StartLimitIntervalSec=1h',
      'StartLimitBurst=2',
      '[Service]',
      'Restart=on-failure',
      'RestartSec=3s',
      'ExecStart=/bin/sleep infinity',
      '',
    ].join('\n');
    await cluster.launch([{ name: unit, file }]);
    await cluster.lab.sh(1, `systemctl restart ${unit}; systemctl kill --signal=KILL ${unit}`);
    // On a slow computer the wait may be over by then. The start has to work in that case too.
    await waitFor(
      `${unit} to end`,
      async () => {
        const saw = await stateOf(unit);
        return saw === 'active running' ? { done: false, saw } : { done: true, value: undefined };
      },
      30_000,
    );
    await musterctl('start', unit);
    expect(await stateOf(unit)).toBe('active running');
    await cluster.destroy([unit]);
  });

  describe('a unit that was started too often', () => {
    const unit = 'limited.service';
    const file = (program: string): string =>
      [
        '[Unit]',
        'StartLimitIntervalSec=1h',
        'StartLimitBurst=2',
        '[Service]',
        'Restart=on-failure',
        'RestartSec=50ms',
        `ExecStart=${program}`,
        '',
      ].join('\n');
    const submit = async (text: string): Promise<void> => {
      await (
        await cluster.api()
      ).writeUnits([{ name: unit, file: text, desiredState: 'launched' }]);
    };
    beforeEach(async () => {
      await cluster.lab.sh(1, 'rm -f /run/mended');
      await submit(file('/bin/sh -c "test -e /run/mended && exec sleep infinity"'));
      await becomes(unit, 'failed failed');
    });
    afterEach(() => cluster.destroy([unit]));

    test('starts with a corrected file', async () => {
      await cluster.launch([{ name: unit, file: file('/bin/sleep infinity'), replace: true }]);
      expect(await stateOf(unit)).toBe('active running');
    });

    test.each(['restart', 'start'])('starts with musterctl %s', async (verb) => {
      await cluster.lab.sh(1, 'touch /run/mended');
      await musterctl(verb, unit);
      expect(await stateOf(unit)).toBe('active running');
    });
  });

  test('a unit with RefuseManualStop= can be stopped and destroyed', async () => {
    const unit = 'sticky.service';
    const refusals = '[Unit]\nRefuseManualStart=yes\nRefuseManualStop=yes\n';
    const file = `${refusals}[Service]\nExecStart=/bin/sleep infinity\n`;
    const hash = createHash('sha1').update(file).digest('hex');
    await cluster.launch([{ name: unit, file }]);
    const pid = await cluster.lab.sh(1, `systemctl show -P MainPID ${unit}`);

    // This is the file of an older version of muster.
    const marker = `# Written by muster, do not edit: it will be overwritten. sha1=${hash}`;
    const path = `/run/systemd/system/${unit}`;
    await cluster.lab.sh(1, 'systemctl stop musterd');
    expect((await cluster.lab.try(1, `cat >${path}`, `${marker}\n${file}`)).status).toBe(0);
    expect(
      (await cluster.lab.try(1, `systemctl daemon-reload; systemctl stop ${unit}`)).status,
    ).not.toBe(0);
    await cluster.lab.sh(1, 'systemctl start musterd');
    await cluster.settled();
    expect(await cluster.lab.sh(1, `systemctl show -P MainPID ${unit}`)).toBe(pid);

    await musterctl('destroy', unit);
    expect(await stateOf(unit)).toBe('inactive dead');
  });

  describe('with Restart=always', () => {
    const always = ['[Service]', 'Restart=always', 'RestartSec=50ms'];
    const startsOf = async (unit: string): Promise<number> =>
      Number(await cluster.lab.sh(1, `touch /run/starts-${unit}; wc -l </run/starts-${unit}`));
    /**
     * Waits until the agent has checked which units are down: it has then restarted another unit.
     */
    const untilAgentChecked = async (): Promise<void> => {
      const canary = {
        name: 'canary.service',
        file: `${always.join('\n')}\nExecStart=/bin/sleep infinity\n`,
      };
      await cluster.launch([canary]);
      for (let i = 0; i < 2; i += 1) {
        await cluster.lab.sh(1, 'systemctl stop canary.service');
        await becomes('canary.service', 'active running');
      }
      await cluster.destroy(['canary.service']);
    };

    test.each([
      ['declined.service', 'ExecCondition=/bin/false', 'exec sleep infinity', 0],
      ['finished.service', 'RestartPreventExitStatus=0', 'exit 0', 1],
    ])('%s stays down: %s', async (unit, option, program, starts) => {
      const command = `ExecStart=/bin/sh -c "echo >>/run/starts-${unit}; ${program}"`;
      await cluster.launch([{ name: unit, file: [...always, option, command, ''].join('\n') }]);
      await untilAgentChecked();
      expect(await startsOf(unit)).toBe(starts);
      expect(await stateOf(unit)).toBe('inactive dead');
      const asked = await cluster.lab.sh(1, 'journalctl -u musterd -o cat --no-pager');
      const jobs = asked
        .split('\n')
        .filter((line) => line.includes(`"unit":"${unit}","job":"start"`));
      expect(jobs).toHaveLength(1);
      await cluster.destroy([unit]);
    });

    test('a unit stays down if the host unit that it requires was stopped', async () => {
      const [host, unit] = ['database.service', 'client.service'];
      const path = `/etc/systemd/system/${host}`;
      await cluster.lab.try(1, `cat >${path}`, '[Service]\nExecStart=/bin/sleep infinity\n');
      await cluster.lab.sh(1, `systemctl daemon-reload; systemctl start ${host}`);
      const requires = `[Unit]\nRequires=${host}\nAfter=${host}\n`;
      await cluster.launch([
        { name: unit, file: `${requires}${always.join('\n')}\nExecStart=/bin/sleep infinity\n` },
      ]);
      await cluster.lab.sh(1, `systemctl stop ${host}`);
      await becomes(unit, 'inactive dead');
      await untilAgentChecked();
      expect([await stateOf(host), await stateOf(unit)]).toEqual([
        'inactive dead',
        'inactive dead',
      ]);
      await cluster.lab.sh(1, `systemctl start ${host}`);
      await becomes(unit, 'active running');
      await cluster.destroy([unit]);
    });
  });

  test('stop reports that a mount unit is still in use', async () => {
    const file = '[Mount]\nWhat=tmpfs\nWhere=/data\nType=tmpfs\n';
    await cluster.launch([{ name: 'data.mount', file }]);
    await cluster.lab.sh(1, 'systemd-run --unit=in-data sh -c "cd /data; exec sleep infinity"');
    await waitFor(
      'a process to be in /data',
      async () => {
        const saw = await cluster.lab.sh(
          1,
          'readlink /proc/$(systemctl show -P MainPID in-data)/cwd',
        );
        return saw === '/data' ? { done: true, value: undefined } : { done: false, saw };
      },
      30_000,
    );
    const stopped = await cluster.lab.musterctl(['stop', 'data.mount']);
    expect(stopped).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('systemd could not stop it (failed)'),
    });
    await musterctl('destroy', '--no-block', 'data.mount');
    await cluster.lab.sh(1, 'systemctl stop in-data');
    await becomes('data.mount', 'inactive dead');
  });

  test('a unit that fills /run can be stopped and destroyed, and the failed write is reported', async () => {
    const spool = 'spool.service';
    await cluster.lab.sh(1, 'mount -o remount,size=12M /run');
    try {
      // This unit must keep running, although its lease is stored in the full /run.
      const bound = 'bound.service';
      await cluster.launch([sleeper(bound, 'OnPartition=stop')]);
      const pid = await cluster.lab.sh(1, `systemctl show -P MainPID ${bound}`);
      const file = [
        '[Service]',
        // The loop fills /run again when other processes free some space.
        'ExecStart=/bin/sh -c "while :; do cat /dev/zero >>/run/spool; sleep 0.02; done"',
        'StandardError=null',
        'ExecStopPost=/bin/rm -f /run/spool',
        '',
      ].join('\n');
      await (await cluster.api()).writeUnits([{ name: spool, file, desiredState: 'launched' }]);
      await waitFor(
        '/run to be full',
        async () => {
          const saw = await cluster.lab.sh(1, 'stat -f -c %a /run');
          return saw === '0' ? { done: true, value: undefined } : { done: false, saw };
        },
        30_000,
      );
      const reason = `cannot write /run/muster/units/${spool}.json: no space left on device`;
      await musterctl('restart', '--no-block', spool);
      await waitFor(
        `list-units to say ${reason}`,
        async () => {
          const saw = await musterctl('list-units', '--no-legend', spool);
          return saw.includes(reason) ? { done: true, value: undefined } : { done: false, saw };
        },
        30_000,
      );

      const isRenewed =
        'read stop _ </run/muster/lease; read up _ </proc/uptime; echo $stop ${up%.*}';
      const [stopAt = 0] = (await cluster.lab.sh(1, isRenewed)).split(' ').map(Number);
      await waitFor(
        'the lease that was noted before to be over',
        async () => {
          const saw = await cluster.lab.sh(1, isRenewed);
          const [, up = 0] = saw.split(' ').map(Number);
          return up * 100 > stopAt ? { done: true, value: undefined } : { done: false, saw };
        },
        30_000,
      );
      expect(await cluster.lab.sh(1, `systemctl show -P MainPID ${bound}`)).toBe(pid);

      await musterctl('stop', spool);
      expect(await stateOf(spool)).toBe('inactive dead');
      await musterctl('start', '--no-block', spool);
      await becomes(spool, 'active running');
      await musterctl('destroy', spool, bound);
      expect(await stateOf(spool)).toBe('inactive dead');
    } finally {
      await cluster.lab.sh(1, 'mount -o remount,size=1G /run');
    }
  });
});
