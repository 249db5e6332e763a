import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { optionValues, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile, UnitOption } from '@muster/core/unit-file/parser';
import { expandSpecifiers } from '@muster/core/unit-file/unit-name';

/** Dependencies that are dropped: they can delay a start for minutes, and the network is up. */
const networkWaits = ['network-online.target', 'podman-user-wait-network-online.service'];
/** Targets removed from `WantedBy=`. They are reached before muster, and links cost a reload. */
const bootTargets = ['default.target', 'multi-user.target'];
const removal = /^-\S*podman .*\brm /;
const dependencies = ['Requires', 'Requisite', 'BindsTo', 'Wants', 'After', 'RequiresMountsFor'];

/**
 * Merges the generator's output into one service. That creates its volumes and networks itself, so
 * that units share no file, and does not depend on image services, so that it needs no registry.
 * @param generated - the text of each generated service, including `unit`
 */
export function inlineQuadletServices(
  unit: string,
  generated: ReadonlyMap<string, string>,
): string {
  const own = parseUnitFile(generated.get(unit) ?? '');
  const servicesWith = (section: RegExp): string[] =>
    [...generated].filter(([, text]) => section.test(text)).map(([name]) => name);
  const required = optionValues(own, 'Unit', 'Requires').flatMap(wordsOf);
  const parts = servicesWith(/^\[X-(?:Volume|Network)\]$/m)
    .filter((name) => required.includes(name))
    .sort()
    .map((name) => ({ name, file: parseUnitFile(generated.get(name) ?? '') }));
  const absent = servicesWith(/^\[X-(?:Volume|Network|Image)\]$/m);
  const commands = [...parts.flatMap(commandsOf), ...optionValues(own, 'Service', 'ExecStartPre')];
  const { isOnce } = unitFactsOf(unit, generated.get(unit));
  const options = [
    // systemd asks for a daemon-reload if the file of `SourcePath=` is missing.
    ...own.options.filter(({ name }) => name !== 'SourcePath' && name !== 'ExecStartPre'),
    ...parts
      .flatMap(({ file }) => file.options.filter(isDependency))
      .filter(({ name, value }) => !optionValues(own, 'Unit', name).includes(value)),
    ...commands.map((value) => ({ section: 'Service', name: 'ExecStartPre', value })),
    // Repeat `podman rm`: after a SIGKILL, the first only notices that the container has ended.
    ...own.options.filter(({ name, value }) => name === 'ExecStopPost' && removal.test(value)),
    // A container that ends on SIGTERM would otherwise count as failed after each stop.
    // A job with `Once=yes` that `podman stop` has cut short must not be stored as a success.
    ...(isOnce ? [] : [{ section: 'Service', name: 'SuccessExitStatus', value: '143' }]),
  ].flatMap((option) => {
    const { section, name } = option;
    if (section === 'Install' && name === 'WantedBy') return without(option, bootTargets);
    if (!isDependency(option)) return option;
    return without(option, name === 'Wants' ? [...absent, ...networkWaits] : absent);
  });
  return serializeUnitFile({ options });
}

function commandsOf({ name, file }: { name: string; file: UnitFile }): string[] {
  const expand = (each: string): string => (each === '%%' ? each : expandSpecifiers(each, name));
  return ['ExecStartPre', 'ExecStart', 'ExecStartPost']
    .flatMap((option) => optionValues(file, 'Service', option))
    .map((command) => command.replace(/%[%nNp]/g, expand));
}

function isDependency({ section, name }: UnitOption): boolean {
  return section === 'Unit' && dependencies.includes(name);
}

function without(option: UnitOption, units: readonly string[]): UnitOption[] {
  const words = wordsOf(option.value);
  const kept = words.filter((word) => !units.includes(word));
  if (kept.length === words.length) return [option];
  return kept.length === 0 ? [] : [{ ...option, value: kept.join(' ') }];
}

function wordsOf(value: string): string[] {
  return value.replaceAll('\\\n', ' ').split(/\s+/);
}
