import { withSharedSelinuxLabel } from '@muster/core/files/bundle-mounts';
import { expandNameSpecifiers } from '@muster/core/files/paths';
import type { ExecRequest } from '@muster/core/interfaces/exec';
import { embeddedSectionPrefix } from '@muster/core/quadlet/stored-text';
import { optionValues } from '@muster/core/unit-file/parser';
import type { UnitFile, UnitOption } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { deriveService } from '../commands/service-copy.ts';
import type { OriginalService } from '../commands/service-copy.ts';
import { mountDependenciesOf, parseOptionLines, quoteExecWords } from './run-services.ts';
import type { ExecServiceUnits } from './run-services.ts';

/** The options that a run does not inherit: those unique to one container, and supervision. */
const ownOptions =
  /^(?:(?:Container|Service)Name|PublishPort|ExposeHostPort|IP6?|NetworkAlias|Health.*|Notify|AutoUpdate|Log(?:Driver|Opt)|Reload.*|StopTimeout)$/;
const ownArgument =
  /^(?:-p|--(?:publish|name|ip6?|mac-address|network-alias|health-[a-z-]+|sdnotify|restart|log-opt|cidfile|(?:conmon-)?pidfile)(?==|$))(.*)/s;
const ownSwitch = /^(?:-[Pdit]+|--(?:publish-all|detach|tty|interactive)(?:=.*)?)$/;

/** Returns the Quadlet file from which podman's generator makes the service `copy`. */
export function quadletFileForExec(
  original: OriginalService,
  request: ExecRequest,
  copy: string,
): UnitFile {
  const { unit, file } = original;
  const { work, terminal, nohup } = request;
  const kept = file.options
    .filter(({ section, name }) => section === 'Container' && !ownOptions.test(name))
    .filter(({ name }) => name !== 'Exec' || work.type !== 'command')
    .flatMap(withoutOwn)
    .map((option) => ({ ...option, value: expandNameSpecifiers(unit, option.value) }));
  const args = [
    // A pull could bring another version, and a log driver would store all output a second time.
    '--pull=never --log-driver=none --no-healthcheck --env=MUSTER_EPOCH',
    // Without `--detach-keys=`, podman would remove Ctrl-P and Ctrl-Q from the input.
    ...(nohup === true ? [] : ['--interactive --detach-keys=']),
    ...(terminal === undefined ? [] : ['--tty --env=TERM']),
  ];
  const name = parseUnitName(copy).prefix.replace(/[^\w.-]/g, '_');
  const added = [...mountDependenciesOf(file), ...parseOptionLines('Service', ['Type=oneshot'])];
  return {
    options: [
      ...deriveService(original, added).options,
      ...kept,
      ...parseOptionLines('Container', [`ContainerName=${name}`, `PodmanArgs=${args.join(' ')}`]),
      ...file.options.filter(({ section }) => section.startsWith(embeddedSectionPrefix)),
    ],
  };
}

function withoutOwn(option: UnitOption): UnitOption[] {
  const { name, value } = option;
  if (name === 'Network') return [{ ...option, value: withoutAddresses(value) }];
  if (name !== 'PodmanArgs' || value === '')
    return [{ ...option, value: withSharedSelinuxLabel(name, value) }];
  const words = value.replaceAll('\\\n', ' ').match(/(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\S)+/g) ?? [];
  const bare = words.map((word) => word.replace(/^(["'])(.*)\1$/, '$2'));
  const kept = words.flatMap((word, i) => {
    const [before = '', own = ''] = [bare[i - 1], bare[i]];
    if (ownSwitch.test(own) || ownArgument.test(own) || ownArgument.exec(before)?.[1] === '')
      return [];
    const isNetwork = /^--net(?:work)?$/.test(before) || /^--net(?:work)?=/.test(own);
    return isNetwork ? withoutAddresses(word) : word;
  });
  // An empty value would reset the lines before it.
  return kept.length === 0 ? [] : [{ ...option, value: kept.join(' ') }];
}

function withoutAddresses(network: string): string {
  return network
    .replace(/(?<=[:,])(?:alias|ip6?|mac|host_interface_name)=[^,"']*,?/g, '')
    .replace(/[:,](?=["']?$)/, '');
}

/**
 * Splits a generated service into the command and oneshots for its setup and cleanup. In one
 * service, those would print into the user's output, and could not start without musterd's sockets.
 */
export function splitContainerServices(
  generated: UnitFile,
  { work }: ExecRequest,
  copy: string,
): ExecServiceUnits {
  const shared = [
    ...mountDependenciesOf(generated),
    ...generated.options.filter(
      ({ section, name }) =>
        section === 'Service' && !/^(?:Exec(?:St|Reload).*|Type|SuccessExitStatus)$/.test(name),
    ),
  ];
  const service = (commands: readonly string[], ...lines: string[]): UnitFile => {
    const starts = commands.map((command) => `ExecStart=${command}`);
    const options = [...shared, ...parseOptionLines('Service', [...starts, ...lines])];
    return { options: options.map((o) => ({ ...o, value: expandNameSpecifiers(copy, o.value) })) };
  };
  const commandsOf = (name: string): string[] => optionValues(generated, 'Service', name);
  const oneshot = (name: string): UnitFile =>
    service(commandsOf(name), 'Type=oneshot', 'TimeoutStartSec=60s');
  const words = work.type === 'command' ? ` ${quoteExecWords(work.words)}` : '';
  return {
    copy: service(commandsOf('ExecStart').map((command) => command + words)),
    ...(commandsOf('ExecStartPre').length > 0 ? { prepare: oneshot('ExecStartPre') } : {}),
    ...(commandsOf('ExecStopPost').length > 0 ? { remove: oneshot('ExecStopPost') } : {}),
  };
}
