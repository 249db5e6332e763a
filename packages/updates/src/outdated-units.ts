import { existsSync, statSync } from 'node:fs';
import type { Systemd } from '@muster/core/interfaces/systemd';
import type { OutdatedReport } from '@muster/core/model/update';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { findReplacedFile, systemUnitCgroups } from '@muster/systemd/host/replaced-files';
import type { ReplacedFile } from '@muster/systemd/host/replaced-files';
import type { OsStateReporter } from './os-state-reporter.ts';
import { toShortLine } from './short-line.ts';

interface OutdatedUnitSources {
  /** Returns the names of muster's units on this machine. */
  readonly units: () => Promise<Iterable<string>>;
  readonly cgroups: () => ReadonlyMap<string, string>;
  readonly findReplacedFile: (cgroup: string) => Promise<ReplacedFile | null>;
  readonly isRunning: (pid: number) => boolean;
  /** Returns a text that changes when software is installed. */
  readonly installStamp: () => string;
}

interface OutdatedUnitWatch extends OutdatedUnitSources, ClockAndLog {
  readonly state: Pick<OsStateReporter, 'foundOutdated'>;
}

type Findings = Map<string, ReplacedFile & { readonly cgroup: string }>;

const pollEveryMs = 10_000;
/** The periodic scan finds files that were replaced without a trace in `installPaths`. */
const scanEveryMs = 3_600_000;
const retryAfterMs = 300_000;
const rereadsPerPoll = 5;
/** Keeps the machine's record small. */
const maxReported = 100;
const packagedEtcd = '/usr/lib/muster/etcd';

/** The databases of dpkg, rpm and pacman, and what other ways of installing usually change. */
const installPaths = [
  '/var/lib/dpkg/status',
  '/var/lib/rpm/rpmdb.sqlite',
  '/usr/lib/sysimage/rpm/Packages.db',
  '/var/lib/pacman/local',
  '/etc/ld.so.cache',
  '/usr/bin',
  '/usr/sbin',
  '/usr/local/bin',
];

export function hostSources(systemd: Pick<Systemd, 'files'>): OutdatedUnitSources {
  return {
    units: async () => (await systemd.files()).keys(),
    cgroups: systemUnitCgroups,
    findReplacedFile,
    isRunning: (pid) => existsSync(`/proc/${pid}`),
    installStamp: () =>
      installPaths.map((path) => statSync(path, { throwIfNoEntry: false })?.ctimeMs).join(),
  };
}

/**
 * Reports the units that run replaced programs or libraries. Reading the memory maps of all units is
 * expensive, so that happens only at the start, after an installation, and hourly. Never rejects.
 */
export async function watchOutdatedUnits(
  watch: OutdatedUnitWatch,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log, state } = watch;
  const found: Findings = new Map();
  let stamps = { polled: '', scanned: '' };
  let scanAt = 0;
  let error: string | null = null;
  const period = { clock, everyMs: pollEveryMs, firstAfterMs: pollEveryMs, signal };
  await runPeriodically(period, async () => {
    try {
      const stamp = watch.installStamp();
      // An installation changes the stamp many times, so the scan waits until it stays the same.
      const wasInstalled = stamp === stamps.polled && stamp !== stamps.scanned;
      stamps = { ...stamps, polled: stamp };
      if (wasInstalled || clock.monotonic() >= scanAt) {
        stamps = { polled: stamp, scanned: stamp };
        scanAt = clock.monotonic() + scanEveryMs;
        await readUnits(watch, found, await runningUnits(watch), signal);
        error = null;
      } else await readUnits(watch, found, unitsToReread(watch, found), signal);
    } catch (err) {
      if (error === null) log.warn({ err }, 'cannot tell which units run replaced files');
      error ??= toShortLine(err);
      scanAt = Math.min(scanAt, clock.monotonic() + retryAfterMs);
    }
    if (!signal.aborted) state.foundOutdated(toReport(found, error));
  });
}

/** A unit's name and its cgroup. */
type UnitCgroup = readonly [string, string];

async function runningUnits(sources: OutdatedUnitSources): Promise<UnitCgroup[]> {
  const own = new Set([...(await sources.units()), 'musterd.service', 'muster-etcd.service']);
  return [...sources.cgroups()].filter(([unit]) => own.has(unit));
}

/**
 * Returns the outdated units whose process has ended. It adds the few that were read longest ago,
 * because a process may also execute its new program, as HAProxy does at a reload.
 */
function unitsToReread({ isRunning }: OutdatedUnitSources, found: Findings): UnitCgroup[] {
  return [...found]
    .filter(([, { pid }], index) => index < rereadsPerPoll || !isRunning(pid))
    .map(([unit, { cgroup }]) => [unit, cgroup]);
}

/** Updates `found`. A unit that cannot be read keeps its entry, and the others are still read. */
async function readUnits(
  sources: OutdatedUnitSources,
  found: Findings,
  units: readonly UnitCgroup[],
  signal: AbortSignal,
): Promise<void> {
  const errors: unknown[] = [];
  for (const [unit, cgroup] of units) {
    if (signal.aborted) return;
    try {
      const replaced = await sources.findReplacedFile(cgroup);
      found.delete(unit);
      // Each upgrade of muster rewrites its etcd. The servers restart it if its version is new.
      const isManaged = unit === 'muster-etcd.service' && replaced?.file === packagedEtcd;
      if (replaced !== null && !isManaged) found.set(unit, { ...replaced, cgroup });
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}

function toReport(found: Findings, error: string | null): OutdatedReport | null {
  if (found.size === 0 && error === null) return null;
  const files = new Map<string, string>();
  for (const [unit, { file }] of found) {
    const name = templateOrName(unit);
    // The order of `found` changes with each poll, and must not affect the result.
    if (file <= (files.get(name) ?? file)) files.set(name, file);
  }
  const units = [...files]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .slice(0, maxReported)
    .map(([name, file]) => ({ name, file: toShortLine(file) }));
  return { units, omitted: files.size - units.length, ...(error === null ? {} : { error }) };
}
