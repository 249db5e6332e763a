import type { Folder } from './machine.ts';

export type Kind =
  'daemon' | 'workers' | 'setup' | 'socket' | 'timer' | 'path' | 'mount' | 'slice' | 'target';

export interface Dependency {
  /** The `id` of an earlier part, so that there are no cycles. */
  readonly on: number;
  /** An option such as `Requires`, `Slice` or `WantedBy`. */
  readonly option: string;
}

/** A unit, or a socket, timer or path with its service. */
export interface Part {
  /** The paths and ports of the part contain this number, which a rename keeps. */
  readonly id: number;
  readonly kind: Kind;
  /** The name without the prefix and the type. */
  readonly name: string;
  /** This number chooses among the ways to write such a part, from 0 to 3. */
  readonly style: number;
  /** The version of the program, or of the options of a mount, slice or target. */
  readonly version: number;
  /** The version of what the part sets up, listens on or waits for. */
  readonly resource: number;
  /** The version in a drop-in; 0: there is none. */
  readonly dropIn: number;
  readonly isEnabled: boolean;
  readonly isBad: boolean;
  readonly dependencies: readonly Dependency[];
}

export interface Design {
  readonly project: string;
  readonly prefix: string;
  /** The project has the 100 ports from this one. */
  readonly firstPort: number;
  readonly isTogether: boolean;
  readonly parts: readonly Part[];
}

type Files = Record<string, readonly string[]>;

const daemon = '/etc/oracle/daemon';
const shortWatch = ['[X-Fleet]', 'MinReadySec=1s'];

const shell = (command: string): string => `/bin/sh -c "${command}"`;

/** Returns the unit that is enabled, and that other parts depend on. */
function unitOf({ kind, name }: Part, { prefix }: Design): string {
  if (kind === 'mount') return `mnt-${prefix}${name}.mount`;
  if (kind === 'workers') return `${prefix}${name}@.service`;
  return `${prefix}${name}.${kind === 'daemon' || kind === 'setup' ? 'service' : kind}`;
}

function instancesOf({ resource }: Part): string[] {
  return resource % 2 === 0 ? ['a', 'b'] : ['a'];
}

/** Returns the lines for the dependencies of a part, by section. */
function dependencyLines(part: Part, design: Design) {
  const lines = { unit: ['[Unit]'], service: ['[Service]'], wantedBy: 'multi-user.target' };
  for (const { on, option } of part.dependencies) {
    const other = design.parts.find(({ id }) => id === on);
    if (other === undefined) continue;
    const unit = unitOf(other, design);
    const path = `/mnt/${design.prefix}${other.name}`;
    if (option === 'Slice') lines.service.push(`Slice=${unit}`);
    else if (option === 'WorkingDirectory') lines.service.push(`WorkingDirectory=${path}`);
    else if (option === 'RequiresMountsFor') lines.unit.push(`RequiresMountsFor=${path}`);
    else if (option === 'WantedBy') lines.wantedBy = unit;
    else lines.unit.push(`${option}=${unit}`, `After=${unit}`);
  }
  return lines;
}

/** Returns the options that create a file at the start and remove it at the stop. */
function effectLines(part: Part, { prefix }: Design, start: string, stop: string): string[] {
  const name = `${prefix}effect${part.id}.${part.resource}`;
  const write = (path: string): string =>
    `${start}=${shell(`echo ${part.version} $$VERSION >${path}`)}`;
  if (part.style === 0) return [`RuntimeDirectory=${name}`, write(`/run/${name}/file`)];
  return [write(`/run/effects/${name}`), `${stop}=/bin/rm -f /run/effects/${name}`];
}

function commandLines(part: Part, design: Design): string[] {
  const { kind, style, version, isBad } = part;
  if (kind === 'setup') {
    const stop = style === 1 ? 'ExecStopPost' : 'ExecStop';
    const failure = isBad ? ['ExecStartPre=/bin/false'] : [];
    const effect = effectLines(part, design, 'ExecStart', stop);
    return ['Type=oneshot', 'RemainAfterExit=yes', ...failure, ...effect];
  }
  if (kind === 'timer' || kind === 'path') {
    const record = shell(`echo ${version} $$VERSION >/run/effects/%n.ran`);
    return ['Type=oneshot', `ExecStart=${record}`];
  }
  const hasEffect = kind === 'daemon' && style < 2;
  return [
    `ExecStart=${isBad ? '/bin/false' : daemon} ${version}`,
    `Restart=${['no', 'on-failure', 'always'][(part.id + style) % 3]}`,
    ...(hasEffect ? effectLines(part, design, 'ExecStartPre', 'ExecStopPost') : []),
  ];
}

/** Returns the section of a unit that is no service. */
function ownSection(part: Part, { prefix, firstPort }: Design): string[] {
  const { id, kind, name, style, version, resource } = part;
  const port = firstPort + id * 4 + (resource % 4);
  const address = style < 2 ? `127.0.0.1:${port}` : `/run/watched/${prefix}${port}.sock`;
  const sections: Partial<Record<Kind, string[]>> = {
    socket: ['[Socket]', `ListenStream=${address}`, `Backlog=${100 + resource}`],
    timer: ['[Timer]', `OnCalendar=${2090 + resource}-01-01`],
    path: ['[Path]', `PathChanged=/run/watched/${prefix}${id}.${resource}`],
    mount: ['[Mount]', 'What=tmpfs', 'Type=tmpfs', `Where=/mnt/${prefix}${name}`].concat(
      `Options=size=${version}M`,
    ),
    slice: ['[Slice]', `TasksMax=${100 + version}`],
    target: [`Documentation=man:version(${version})`],
  };
  return sections[kind] ?? [];
}

function filesOf(part: Part, design: Design): Files {
  const { kind, name, style, dropIn } = part;
  const main = unitOf(part, design);
  const { unit, service, wantedBy } = dependencyLines(part, design);
  const install = part.isEnabled ? ['[Install]', `WantedBy=${wantedBy}`] : [];
  if (kind === 'mount' || kind === 'slice' || kind === 'target') {
    return { [main]: [...unit, ...ownSection(part, design), ...install] };
  }
  const files: Files = {};
  const isTriggered = !main.endsWith('.service');
  const serviceName = isTriggered ? `${design.prefix}${name}.service` : main;
  if (isTriggered) files[main] = [...ownSection(part, design), ...install];
  if (kind === 'socket' && style % 2 === 0) unit.push(`Requires=${main}`, `After=${main}`);
  // Each observation runs the jobs.
  if (kind === 'timer' || kind === 'path') unit.push('StartLimitIntervalSec=0');
  service.push(...commandLines(part, design), ...(isTriggered ? [] : install));
  files[serviceName] = [...unit, ...service, ...shortWatch];
  if (dropIn > 0)
    files[`${serviceName}.d/10.conf`] = ['[Service]', `Environment=VERSION=${dropIn}`];
  return files;
}

function settingsOf(design: Design): string[] {
  const states = design.parts.map((part) => {
    const state = part.isEnabled ? 'launched' : 'loaded';
    const value = part.kind === 'workers' ? `[${instancesOf(part).join(', ')}]` : state;
    return `  ${unitOf(part, design)}: ${value}`;
  });
  const together = design.isTogether ? ['together: yes'] : [];
  return [`project: ${design.project}`, ...together, 'units:', ...states];
}

export function folderOf(design: Design): Folder {
  const files = design.parts.flatMap((part) => Object.entries(filesOf(part, design)));
  files.push(['muster.yaml', settingsOf(design)]);
  const enabled = design.parts
    .filter(({ isEnabled }) => isEnabled)
    .flatMap((part) => {
      const unit = unitOf(part, design);
      if (part.kind !== 'workers') return unit;
      return instancesOf(part).map((instance) => unit.replace('@', `@${instance}`));
    });
  const texts = files.map(([name, lines]) => [name, `${lines.join('\n')}\n`] as const);
  return { files: Object.fromEntries(texts), enabled };
}
