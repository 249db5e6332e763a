import type { Random } from '../random.ts';

/** A program keeps its identity, and so its data, when its unit is renamed. */
export const programs = ['db', 'index', 'web'] as const;
export type Program = (typeof programs)[number];

interface Service {
  readonly stem: string;
  /** Null if the program keeps no data. It may be `%p`. */
  readonly directory: string | null;
  readonly isBound: boolean;
  readonly sticky: 'yes' | 'no' | null;
  /** How often the file has got `Sticky=no`, which gives up all data written until then. */
  readonly consents: number;
  readonly placement: string;
  readonly follows: Program | null;
  readonly release: number;
  readonly isRemoved: boolean;
}

/** The unit files of the project, as its user edits them. */
export type Folder = Readonly<Record<Program, Service>>;

/** The kinds of edits, with the relative frequency of each. */
export const edits = {
  rename: 4,
  directory: 2,
  sticky: 4,
  placement: 3,
  follow: 2,
  release: 1,
  remove: 1,
};
export type Edit = keyof typeof edits;

const placements = ['', '', '', 'MachineMetadata=rack=a', 'MachineMetadata=rack=b', 'MachineID=m1'];
const followable: Readonly<Record<Program, readonly (Program | null)[]>> = {
  db: [null, null, 'web'],
  index: [null, 'web', 'web', 'db'],
  web: [null],
};

export function drawFolder(random: Random): Folder {
  const draw = (program: Program): Service => {
    const hasData = program !== 'web';
    const isBound = hasData && random.chance(0.2);
    return {
      stem: program,
      directory: hasData ? random.pick(['%p', program]) : null,
      isBound,
      sticky: isBound || (hasData && random.chance(0.2)) ? 'yes' : null,
      consents: 0,
      placement: '',
      follows: random.pick(followable[program]),
      release: 1,
      isRemoved: false,
    };
  };
  return { db: draw('db'), index: draw('index'), web: draw('web') };
}

export function editService(folder: Folder, program: Program, edit: Edit, random: Random): Folder {
  const service = folder[program];
  const changes = service.isRemoved
    ? bringBack(service, program, random)
    : changesOf(service, program, edit, random);
  return { ...folder, [program]: { ...service, ...changes } };
}

/** muster takes a unit with a new name and a new directory for another one, so the path stays. */
function bringBack(service: Service, program: Program, random: Random): Partial<Service> {
  const directory = service.directory?.replace('%p', service.stem) ?? null;
  return { isRemoved: false, directory, stem: random.pick(namesOf(program)) };
}

function changesOf(
  service: Service,
  program: Program,
  edit: Edit,
  random: Random,
): Partial<Service> {
  const other = <T>(all: readonly T[], own: T): T =>
    random.pick(all.filter((each) => each !== own));
  const hasData = service.directory !== null;
  if (edit === 'rename') return { stem: other(namesOf(program), service.stem) };
  if (edit === 'placement') return { placement: other(placements, service.placement) };
  if (edit === 'follow') return { follows: random.pick(followable[program]) };
  if (edit === 'remove') return { isRemoved: true };
  if (edit === 'release' || !hasData) return { release: service.release + 1 };
  if (edit === 'directory')
    return { directory: other(['%p', ...namesOf(program)], service.directory) };
  const sticky = other(['yes', 'no', null, null, null] as const, service.sticky);
  return { sticky, consents: service.consents + (sticky === 'no' ? 1 : 0) };
}

function namesOf(program: Program): string[] {
  return [program, `${program}-b`, `${program}-c`];
}

export function unitNameOf(folder: Folder, program: Program): string {
  return `${folder[program].stem}.service`;
}

export function unitOf(folder: Folder, program: Program) {
  const { directory, isBound, sticky, consents, placement, follows, release } = folder[program];
  const data = isBound ? `BindPaths=/srv/${directory}:/data` : `StateDirectory=${directory}`;
  const lines = [
    '[Unit]',
    `Description=consents ${consents}`,
    '[Service]',
    `ExecStart=/bin/${program} ${release}`,
    directory === null ? '' : data,
    '[X-Fleet]',
    'MinReadySec=1',
    sticky === null ? '' : `Sticky=${sticky}`,
    follows === null || folder[follows].isRemoved ? '' : `MachineOf=${unitNameOf(folder, follows)}`,
    placement,
  ];
  const file = `${lines.filter((line) => line !== '').join('\n')}\n`;
  return { name: unitNameOf(folder, program), file, desiredState: 'launched' as const };
}
