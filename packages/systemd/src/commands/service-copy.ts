import { expandNameSpecifiers } from '@muster/core/files/paths';
import { isSystemdTrue, lastOption } from '@muster/core/unit-file/parser';
import type { UnitFile, UnitOption } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';

/** A service from which a temporary one is derived, with the user and slice it really has. */
export interface OriginalService {
  readonly unit: string;
  readonly file: UnitFile;
  /** systemd's property `User`, which may come from a drop-in or from `DynamicUser=yes`. */
  readonly user: string;
  /** systemd's property `Slice`. */
  readonly slice: string;
}

/** The options that a derived service does not inherit: commands, supervision and output. */
const ownOptions = new RegExp(
  `^(?:${[
    'Exec(?:Condition|Start|Stop|Reload).*|Type|ExitType|RemainAfterExit|SuccessExitStatus',
    'Restart.*|StartLimit.*|FailureAction|RebootArgument|Timeout.*|Runtime(?:Max|Rand).*|Watchdog.*',
    'PIDFile|GuessMainPID|BusName|NotifyAccess|ReloadSignal|Kill.*|SendSIG.*|FinalKillSignal',
    'Sockets|OpenFile|FileDescriptorStore.*|USBFunction.*|Standard.*|TTY.*|Utmp.*',
  ].join('|')})$`,
);

/**
 * Returns the name of a derived service. It keeps the instance, so that `%i` stays the same.
 * @param prefix - has to differ from that of every other unit
 */
export function derivedServiceName(unit: string, prefix: string): string {
  const { instance } = parseUnitName(unit);
  return `${prefix}${instance === null ? '' : `@${instance}`}.service`;
}

/**
 * Derives a service that runs another command with the user, the environment, the credentials and
 * the sandbox of the original. It has none of its dependencies. Pure.
 * @param added - the options of the copy itself, such as `ExecStart=`. Their specifiers also stand
 *   for the original.
 */
export function deriveService(original: OriginalService, added: readonly UnitOption[]): UnitFile {
  const { unit, file, user, slice } = original;
  const service = (name: string, value: string) => ({ section: 'Service', name, value });
  const isDynamic = isSystemdTrue(lastOption(file, 'Service', 'DynamicUser'));
  // A confined unit keeps its forced user: systemd may have loaded another unit of this name.
  const isConfined = lastOption(file, 'X-Muster', 'Confined') !== null;
  const kept = file.options.filter(
    ({ section, name }) => section === 'Service' && !ownOptions.test(name),
  );
  const preserve = lastOption(file, 'Service', 'RuntimeDirectoryPreserve') ?? 'no';
  // systemd would move the preserved directory of a dynamic user away, to /run/private.
  const bindsRuntime = isDynamic && !isSystemdTrue(preserve) && preserve !== 'restart';
  const directories = bindsRuntime ? runtimeDirectories(kept) : [];
  const options = [
    { section: 'Unit', name: 'JoinsNamespaceOf', value: unit },
    ...directories.map((path) => service('BindPaths', `-${path}`)),
    ...(directories.length > 0
      ? [service('Environment', `RUNTIME_DIRECTORY=${directories.join(':')}`)]
      : []),
    ...kept.filter(({ name }) => !bindsRuntime || name !== 'RuntimeDirectory'),
    // The end of the copy would otherwise remove the runtime directory of the original.
    service('RuntimeDirectoryPreserve', 'yes'),
    ...(user === '' || isConfined ? [] : [service('User', user)]),
    ...(slice === '' || isConfined ? [] : [service('Slice', slice)]),
    ...added,
  ];
  return { options: options.map((o) => ({ ...o, value: expandNameSpecifiers(unit, o.value) })) };
}

function runtimeDirectories(options: readonly UnitOption[]): string[] {
  const values = options.filter(({ name }) => name === 'RuntimeDirectory').map((o) => o.value);
  return values
    .slice(values.lastIndexOf('') + 1)
    .flatMap((value) => value.split(/\s+/))
    .map((word) => `%t/${word.replaceAll('"', '').replace(/:.*/, '')}`);
}
