import {
  enclosingSlices,
  requiredMounts,
  unitsThatEnable,
} from '@muster/core/options/dependencies';
import { quadletUnitName } from '@muster/core/quadlet/file-names';
import { lastOption, parseSystemdBoolean } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { startRelationsOf } from './who-starts.ts';

type NamedFile = UnitFile & { readonly name: string };

/** The targets that a server reaches at each boot. Others, such as `shutdown.target`, come later. */
const bootTargets: ReadonlySet<string> = new Set(
  `basic cryptsetup default getty graphical local-fs local-fs-pre machines multi-user network
  network-online network-pre nss-lookup nss-user-lookup paths remote-cryptsetup remote-fs
  remote-fs-pre runlevel2 runlevel3 runlevel4 runlevel5 slices sockets swap sysinit time-set
  time-sync timers`
    .split(/\s+/)
    .map((stem) => `${stem}.target`),
);

/**
 * Returns the units that systemd starts at boot once all are enabled, each with a unit that starts
 * it. What a timer, socket or path starts later is not among them.
 * @param units - without templates
 * @param running - units that start in any case
 */
export function unitsStartedAtBoot(
  units: readonly NamedFile[],
  running: readonly string[],
): Map<string, string> {
  const starts = new Map<string, string[]>();
  const add = (by: string, unit: string): void =>
    void starts.getOrInsertComputed(by, () => []).push(unit);
  for (const [unit, starters] of startRelationsOf(units).pulledInBy)
    for (const by of starters) add(by, unit);
  for (const unit of units) {
    const { name } = unit;
    for (const by of [...unitsThatEnable(unit, name), ...podThatStarts(unit)]) add(by, name);
    for (const needed of [...requiredMounts(unit, name), ...enclosingSlices(unit, name)])
      add(name, needed.unit);
  }

  const names = new Set(units.map(({ name }) => name));
  const started = new Map<string, string>();
  const queue = new Set([...bootTargets, ...running]);
  for (const by of queue) {
    for (const unit of starts.get(by) ?? []) {
      if (!names.has(unit) || queue.has(unit)) continue;
      started.set(unit, by);
      queue.add(unit);
    }
  }
  return started;
}

function podThatStarts(unit: UnitFile): string[] {
  const pod = quadletUnitName(lastOption(unit, 'Container', 'Pod') ?? '');
  const startsWithPod = parseSystemdBoolean(lastOption(unit, 'Container', 'StartWithPod') ?? '');
  return pod === null || startsWithPod === false ? [] : [pod];
}
