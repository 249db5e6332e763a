import { isSystemdTrue, lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';

/** The effects of a unit's stop on its machine, beyond the end of its own processes. */
export interface Teardown {
  readonly commands: readonly string[];
  /** The paths that systemd removes or unmounts. */
  readonly paths: readonly string[];
  /** The ports of a socket, which are free only when its service has ended too. */
  readonly ports: readonly string[];
}

export const noTeardown: Teardown = { commands: [], paths: [], ports: [] };

const stopOptions = ['ExecStop', 'ExecStopPre', 'ExecStopPost'];
const listenOptions = ['ListenStream', 'ListenDatagram', 'ListenSequentialPacket', 'ListenFIFO'];

/** Matches a simple command that only waits, or that addresses the unit's own process or port. */
const harmless = /\$\{?(?:MAINPID|PORT)\b|^(?:do\s+)?(?:\S*\/)?(?:sleep|true|done)\b/;

export function readTeardown(file: UnitFile, name: string): Teardown {
  const valuesOf = (section: string, options: readonly string[]): string[] =>
    options
      .flatMap((option) => optionValues(file, section, option))
      .map((value) => expandSpecifiers(value, name));
  const commands = ['Service', 'Socket']
    .flatMap((section) => valuesOf(section, stopOptions))
    .map((command) => command.replace(/^[-@:+!]+/, '').replaceAll(/\s+/g, ' '))
    .filter((command) => !command.split(/(?<!>)[;&|]+\s*/).every((part) => harmless.test(part)));
  const isPreserved = isSystemdTrue(lastOption(file, 'Service', 'RuntimeDirectoryPreserve'));
  const directories = isPreserved ? [] : valuesOf('Service', ['RuntimeDirectory']);
  const addresses = valuesOf('Socket', listenOptions);
  const paths = [
    ...directories.flatMap((value) => value.split(/[\s:]+/)),
    ...valuesOf('Service', ['PIDFile']).slice(-1),
    ...addresses.filter((address) => /^(?:\/|%t)/.test(address)),
    ...valuesOf('Mount', ['Where']),
    ...valuesOf('Automount', ['Where']),
  ];
  const ports = addresses.flatMap((address) => /(?:^|:)(\d+)$/.exec(address)?.[1] ?? []);
  return { commands, paths: paths.map(absolutePath), ports };
}

export function isEmptyTeardown({ commands, paths, ports }: Teardown): boolean {
  return commands.length + paths.length + ports.length === 0;
}

/** Relative paths of `RuntimeDirectory=` and `PIDFile=` lie in /run. */
function absolutePath(value: string): string {
  const path = value.replace(/^(?:%t|\/var\/run)\//, '/run/').replace(/\/$/, '');
  return path.startsWith('/') ? path : `/run/${path}`;
}

/** Whether the stop of one of two units on a machine would undo the work of the other. */
export function teardownsOverlap(a: Teardown, b: Teardown): boolean {
  const isWithin = (inner: string, outer: string): boolean => `${inner}/`.startsWith(`${outer}/`);
  return (
    a.commands.some((command) => b.commands.includes(command)) ||
    a.ports.some((port) => b.ports.includes(port)) ||
    a.paths.some((path) => b.paths.some((other) => isWithin(path, other) || isWithin(other, path)))
  );
}
