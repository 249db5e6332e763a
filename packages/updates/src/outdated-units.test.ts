import type { OutdatedReport } from '@muster/core/model/update';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { watchOutdatedUnits } from './outdated-units.ts';

const ignore = (): void => undefined;

/** A machine on which the cgroup of a unit has the unit's name. */
class TestMachine {
  readonly clock = new VirtualClock();
  readonly processes = new Map<string, { pid: number; file?: string | Error }>();
  stamp = 'first';
  reads = 0;
  report: OutdatedReport | null = null;

  constructor(units: readonly string[]) {
    const { processes, clock } = this;
    for (const [pid, unit] of [...units, 'ssh.service'].entries()) processes.set(unit, { pid });
    const findReplacedFile = async (unit: string) => {
      this.reads += 1;
      const { pid = 0, file } = processes.get(unit) ?? {};
      if (file instanceof Error) throw file;
      return file === undefined ? null : { pid, file };
    };
    void watchOutdatedUnits(
      {
        units: async () => units.filter((unit) => !unit.startsWith('muster')),
        cgroups: () => new Map([...processes.keys()].map((unit) => [unit, unit])),
        findReplacedFile,
        isRunning: (pid) => [...processes.values()].some((each) => each.pid === pid),
        installStamp: () => this.stamp,
        state: { foundOutdated: (report) => (this.report = report) },
        log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
        clock,
      },
      new AbortController().signal,
    );
  }

  replace(file: string): void {
    for (const each of this.processes.values()) each.file = file;
  }

  /** Lets time pass, and returns the reported names. */
  async after(seconds: number): Promise<string[]> {
    await this.clock.advance(seconds * 1000);
    return this.report?.units.map(({ name }) => name) ?? [];
  }
}

const many = Array.from({ length: 120 }, (_, i) => `u${100 + i}.service`);

test('units are read once at the start, and again when an installation has ended', async () => {
  const machine = new TestMachine(['web@1.service', 'web@2.service', 'musterd.service']);
  await machine.after(600);
  expect(machine).toMatchObject({ reads: 3, report: null });
  machine.replace('/usr/lib/libc.so.6');
  for (const stamp of ['unpacking', 'configuring', 'done']) {
    machine.stamp = stamp;
    expect(await machine.after(10)).toEqual([]);
  }
  expect(await machine.after(10)).toEqual(['musterd.service', 'web@.service']);
});

test('a file that was replaced by hand is found within an hour', async () => {
  const machine = new TestMachine(['a.service']);
  await machine.after(10);
  machine.replace('/opt/a');
  expect(await machine.after(3600)).toEqual(['a.service']);
});

test('many outdated units cost few reads, and a restarted one leaves the list at once', async () => {
  const machine = new TestMachine(many);
  machine.replace('/usr/bin/a');
  expect(await machine.after(10)).toEqual(many.slice(0, 100));
  const before = machine.report;
  await machine.after(20);
  expect(machine).toMatchObject({ reads: 130, report: { ...before, omitted: 20 } });
  machine.processes.set('u190.service', { pid: 1000 });
  expect(await machine.after(10)).not.toContain('u190.service');
  // These processes execute their new program, and keep their pids.
  for (const each of machine.processes.values()) delete each.file;
  await machine.after(240);
  expect(machine.report).toBeNull();
});

test('a unit that cannot be read is reported as an error, and hides no other', async () => {
  const machine = new TestMachine(['a.service', 'b.service']);
  machine.replace('/usr/bin/a');
  machine.processes.set('a.service', { pid: 0, file: new Error('permission denied') });
  expect(await machine.after(60)).toEqual(['b.service']);
  expect(machine.report?.error).toBe('permission denied');
  machine.replace('/usr/bin/a');
  expect(await machine.after(300)).toEqual(['a.service', 'b.service']);
  expect(machine.report).not.toHaveProperty('error');
});

test.each([
  ['/usr/lib/muster/etcd', []],
  ['/usr/lib/libc.so.6', ['muster-etcd.service']],
])('when the etcd of muster runs a replaced %s, the list is %j', async (file, names) => {
  const machine = new TestMachine(['muster-etcd.service']);
  machine.replace(file);
  expect(await machine.after(10)).toEqual(names);
});
