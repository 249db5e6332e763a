import type { Systemd } from '@muster/core/interfaces/systemd';
import { observe, sha1 } from './observe.ts';
import { service } from './systemd.contract.ts';
import type { SystemdContract } from './systemd.contract.ts';

const fleet = '[X-Fleet]\nOnPartition=stop\n';
const bound = `${service('ExecStart=/bin/sleep infinity')}${fleet}`;
const minuteMs = 60_000;

/** Tests units with `OnPartition=stop`. The real systemd and the fake have to pass. */
export function describeLeaseContract(name: string, make: () => Promise<SystemdContract>): void {
  describe(name, () => {
    // This is longer than `eventually` waits, so that a failure shows what it saw last.
    jest.setTimeout(30_000);
    let contract: SystemdContract;
    let systemd: Systemd;
    let seen: ReturnType<typeof observe>;

    beforeAll(async () => {
      contract = await make();
      systemd = contract.systemd;
      seen = observe(systemd);
    });
    afterAll(async () => contract?.close());
    // Marks that one test leaves behind would make all later tests fail.
    afterEach(async () => {
      for (const unit of (await systemd.fenced()).keys()) await systemd.clearFenced(unit);
    });

    /** Sets the deadlines, counted from now. */
    const hold = (stopMs: number, killMs = stopMs): Promise<void> => {
      const now = contract.clock.monotonic();
      return systemd.extendLease({ stopAt: now + stopMs, killAt: now + killMs });
    };
    /** Lets the lease end and checks that this unit ends with it. */
    const lose = async (unit: string): Promise<void> => {
      await hold(0, minuteMs);
      await seen.becomes(unit, 'unloaded');
      expect([...(await systemd.fenced()).keys()]).toEqual([unit]);
      await systemd.clearFenced(unit);
    };
    const pidOf = async (unit: string): Promise<number> =>
      (await contract.details(unit))?.mainPid ?? 0;
    const startBound = async (unit: string, text = bound): Promise<string> => {
      await seen.write(unit, text);
      await systemd.start(unit);
      return seen.endOf(unit, 'start');
    };

    test('a lease-bound unit does not start before there is a lease or after it has ended', async () => {
      expect(await startBound('tied.service')).toBe('dependency');
      await hold(minuteMs);
      expect(await startBound('tied.service')).toBe('done');
      await seen.becomes('tied.service', 'active/running');
      await lose('tied.service');
      expect(await startBound('tied.service')).toBe('dependency');
      expect(await startBound('late.service')).toBe('dependency');
      expect([...(await systemd.fenced()).keys()]).toEqual([]);
    });

    test('a lease-bound unit runs while the lease is renewed, and then ends without musterd', async () => {
      await hold(1_000, minuteMs);
      expect(await startBound('held.service')).toBe('done');
      const pid = await pidOf('held.service');
      for (let i = 0; i < 12; i += 1) {
        await contract.clock.sleep(100, new AbortController().signal);
        await hold(1_000, minuteMs);
      }
      expect(await pidOf('held.service')).toBe(pid);
      await seen.becomes('held.service', 'unloaded');
      expect([...(await systemd.fenced()).keys()]).toEqual(['held.service']);
      await systemd.clearFenced('held.service');
      expect([...(await systemd.fenced()).keys()]).toEqual([]);
    });

    test('shortenLease makes a unit end earlier, even from another process, and never later', async () => {
      await hold(minuteMs);
      expect(await startBound('limited.service')).toBe('done');
      const other = await contract.reopen();
      const now = contract.clock.monotonic();
      await other.systemd.shortenLease({ stopAt: now, killAt: now + minuteMs });
      await other.systemd.shortenLease({ stopAt: now + minuteMs, killAt: now + minuteMs });
      await other.close();
      await seen.becomes('limited.service', 'unloaded');
      await systemd.clearFenced('limited.service');
    });

    test('a unit that is no longer lease-bound loses its mark as fenced', async () => {
      await hold(minuteMs);
      await seen.write('other.service', bound);
      await seen.write('loosed.service', bound);
      await systemd.markFenced(['loosed.service']);
      await seen.write('loosed.service', service('ExecStart=/bin/sleep infinity'));
      expect([...(await systemd.fenced()).keys()]).toEqual([]);
    });

    test('a unit that was fenced again keeps its new mark when the old one is removed', async () => {
      await hold(minuteMs);
      expect(await startBound('twice.service')).toBe('done');
      await hold(0, minuteMs);
      await seen.becomes('twice.service', 'unloaded');
      const first = (await systemd.fenced()).get('twice.service');
      await hold(minuteMs);
      expect(await startBound('twice.service')).toBe('done');
      await hold(0, minuteMs);
      await seen.becomes('twice.service', 'unloaded');
      const second = (await systemd.fenced()).get('twice.service');
      expect(first).toBeDefined();
      expect(second).not.toBe(first);
      await systemd.clearFenced('twice.service', first);
      expect([...(await systemd.fenced())]).toEqual([['twice.service', second]]);
      await systemd.clearFenced('twice.service', second);
      expect((await systemd.fenced()).size).toBe(0);
    });

    test('a lease-bound unit that takes too long to stop is killed, whatever its unit file says', async () => {
      const stubborn = service(
        'ExecStart=/bin/sh -c \'trap "" TERM; while :; do sleep 0.1; done\'',
        'ExecStop=/bin/sleep 60',
        'ExecStopPost=/bin/sleep 60',
        'TimeoutStopSec=90',
        'Restart=always',
      );
      await hold(minuteMs);
      expect(await startBound('stubborn.service', `${stubborn}${fleet}`)).toBe('done');
      await hold(0, 1_500);
      await seen.becomes('stubborn.service', 'failed/failed');
      expect([...(await systemd.fenced()).keys()]).toEqual(['stubborn.service']);
      await systemd.removeFile('stubborn.service');
      expect([...(await systemd.fenced()).keys()]).toEqual([]);
    });

    test.each(['srv-data\\x2d1.service', '-dash.service', 'a\\x5cx@b\\x2dc.service'])(
      'a unit with an unusual name is marked as fenced and killed: %s',
      async (name) => {
        const slow = service('ExecStart=/bin/sleep infinity', 'ExecStop=/bin/sleep 60');
        await hold(minuteMs);
        expect(await startBound(name, `${slow}${fleet}`)).toBe('done');
        await hold(0, 500);
        await seen.becomes(name, 'failed/failed');
        expect([...(await systemd.fenced()).keys()]).toEqual([name]);
        await systemd.removeFile(name);
        await systemd.resetFailed(name);
      },
    );

    test('other units run without a lease', async () => {
      await seen.write('free.service', service('ExecStart=/bin/sleep infinity'));
      await systemd.start('free.service');
      expect(await seen.endOf('free.service', 'start')).toBe('done');
      await seen.becomes('free.service', 'active/running');
    });

    test('a unit that becomes lease-bound while it runs keeps its process, and ends with the lease', async () => {
      await hold(minuteMs);
      await seen.write('turned.service', service('ExecStart=/bin/sleep infinity'));
      await systemd.start('turned.service');
      expect(await seen.endOf('turned.service', 'start')).toBe('done');
      const pid = await pidOf('turned.service');
      await seen.write('turned.service', bound);
      await systemd.reload();
      expect((await systemd.files()).get('turned.service')).toBe(sha1(bound));
      // When this job has ended, systemd has done everything that the reload caused.
      await systemd.start('turned.service');
      expect(await seen.endOf('turned.service', 'start')).toBe('done');
      expect(await pidOf('turned.service')).toBe(pid);
      await contract.tamper('turned.service');
      expect((await systemd.files()).get('turned.service')).toBe('');
      expect(await pidOf('turned.service')).toBe(pid);
      await lose('turned.service');
    });

    test('a lease-bound timer ends with the lease and does not start without it', async () => {
      await seen.write('tick.service', service('Type=oneshot', 'ExecStart=/bin/true'));
      const timer = `[Timer]\nOnActiveSec=1h\n${fleet}`;
      await hold(minuteMs);
      expect(await startBound('tick.timer', timer)).toBe('done');
      await lose('tick.timer');
      await systemd.start('tick.timer');
      expect(await seen.endOf('tick.timer', 'start')).toBe('dependency');
    });

    test('a timer that needs the lease ends with it, and a job that is part of it runs on', async () => {
      const job = `[Unit]\nPartOf=roaming.timer\n${service('ExecStart=/bin/sleep infinity')}`;
      await hold(minuteMs);
      expect(await startBound('roaming.service', job)).toBe('done');
      const settings = { name: 'roaming.timer', needsLease: true, addsPersistent: true };
      await systemd.configureTimers([settings]);
      expect(await startBound('roaming.timer', '[Timer]\nOnCalendar=2199-01-01\n')).toBe('done');
      await hold(0, minuteMs);
      await seen.becomes('roaming.timer', 'unloaded|inactive/dead');
      expect([...(await systemd.fenced()).keys()]).toEqual(['roaming.timer']);
      await seen.becomes('roaming.service', 'active/running');
      await seen.becomes('muster-lease.service', 'unloaded|inactive/dead|failed/failed');
      await systemd.removeFile('roaming.timer');
    });

    test('kill ends all processes of a unit, and does nothing if the unit is not running', async () => {
      await hold(minuteMs);
      expect(await startBound('killed.service')).toBe('done');
      await systemd.kill('killed.service');
      await seen.becomes('killed.service', 'failed/failed');
      await systemd.kill('killed.service');
      await systemd.kill('unheard-of.service');
    });

    test('only lease-bound units can be marked as fenced', async () => {
      await systemd.markFenced(['killed.service', 'free.service', 'unheard-of.service']);
      expect([...(await systemd.fenced()).keys()]).toEqual(['killed.service']);
    });
  });
}
