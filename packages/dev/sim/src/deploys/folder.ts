import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import type { Random } from '../random.ts';

/**
 * `db` has data and comes after `cache`. `migrate` is a job with `Once=yes`, and `web` a template.
 * `large` fits on no machine. It is a program of its own, because a running unit keeps its place.
 */
const programs = ['web', 'worker', 'mail', 'search', 'cache', 'db', 'migrate', 'large'] as const;
type Program = (typeof programs)[number];

/** A service with one of these flaws fails, so its revision has to be rolled back. */
const failures = ['cannot start', 'crashes', 'crashes and restarts', 'fails its check'] as const;
type Flaw = (typeof failures)[number] | 'job fails' | 'needs a secret' | 'has no room';

export interface Version {
  /** The number is unique within a seed, and the unit file has it as `VERSION`. */
  readonly number: number;
  readonly flaw: Flaw | null;
}

interface Service extends Version {
  readonly isRenamed: boolean;
  readonly isRemoved: boolean;
  readonly hasCheck: boolean;
  readonly awaitsMigration: boolean;
  /** The count is null unless the unit is a template. */
  readonly count: number | null;
}

/** A folder holds the unit files of the project, as its user edits them. */
export type Folder = Readonly<Record<Program, Service>>;

export const dataUnit = 'db.service';
const neededUnit = 'cache.service';
export const jobUnit = 'migrate.service';

const edits = { release: 6, 'bad release': 6, rename: 2, remove: 3, count: 2 };

/** Draws the first folder, and edits it as a user does between two deploys. */
export class FolderEditor {
  readonly #random: Random;
  #versions = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  first(): Folder {
    const random = this.#random;
    const draw = (program: Program): Service => ({
      ...this.#version(program === 'large' ? 'has no room' : null),
      isRenamed: false,
      isRemoved: program === 'large' || (program !== 'worker' && random.chance(0.25)),
      hasCheck: program !== 'migrate' && random.chance(0.5),
      awaitsMigration: program !== 'migrate' && random.chance(0.4),
      count: program === 'web' ? 1 + random.below(4) : null,
    });
    return Object.fromEntries(programs.map((each) => [each, draw(each)])) as Folder;
  }

  /** Corrects most flaws of the folder, and makes up to three edits. */
  edit(folder: Folder): Folder {
    const random = this.#random;
    const next = { ...folder };
    for (const program of programs)
      if (next[program].flaw !== null && random.chance(0.8))
        next[program] = {
          ...next[program],
          ...(program === 'large' ? { isRemoved: true } : this.#version(null)),
        };
    for (let left = 1 + random.below(3); left > 0; left -= 1) {
      const edit = random.weighted(edits);
      const program = edit === 'count' ? 'web' : random.pick(programs);
      next[program] = { ...next[program], ...this.#changes(next[program], program, edit) };
    }
    return next;
  }

  #changes(service: Service, program: Program, edit: keyof typeof edits): Partial<Service> {
    const isRemoved = false;
    if (program === 'large') return { isRemoved: this.#random.chance(0.6) };
    if (edit === 'bad release') return { isRemoved, ...this.#version(this.#flawOf(program)) };
    if (service.isRemoved) return { isRemoved };
    if (edit === 'remove' && program !== 'worker') return { isRemoved: true };
    if (edit === 'count') return { count: 1 + this.#random.below(4) };
    const hasFixedName = [dataUnit, neededUnit, jobUnit].includes(`${program}.service`);
    if (edit === 'rename' && !hasFixedName) return { isRenamed: !service.isRenamed };
    return this.#version(null);
  }

  #flawOf(program: Program): Flaw {
    if (program === 'migrate') return 'job fails';
    return this.#random.pick([...failures, 'needs a secret']);
  }

  #version(flaw: Flaw | null): Version {
    this.#versions += 1;
    return { number: this.#versions, flaw };
  }
}

export function isFailure({ flaw }: Version): boolean {
  return failures.some((each) => each === flaw);
}

export function secretOf({ number }: Version): string {
  return `key${number}`;
}

export function versionIn(file: string): number {
  return Number(/^Environment=VERSION=(\d+)$/m.exec(file)?.[1]);
}

/** Returns the units that a folder wants to run, by name. */
export function versionsOf(folder: Folder): ReadonlyMap<string, Version> {
  return new Map(
    presentIn(folder).flatMap((program) =>
      launchedNames(program, folder[program]).map((name) => [name, folder[program]]),
    ),
  );
}

export function unitsOf(folder: Folder): NonNullable<ProjectApplyRequest['units']> {
  return presentIn(folder).flatMap((program) => {
    const service = folder[program];
    const file = fileOf(program, service);
    const desiredState = 'launched' as const;
    const names = launchedNames(program, service);
    if (service.count === null) return names.map((name) => ({ name, file, desiredState }));
    const name = `${stemOf(program, service)}@.service`;
    return [
      { name, file, desiredState: 'inactive' as const, isCounted: true },
      ...names.map((instance) => ({ name: instance, desiredState })),
    ];
  });
}

export function describeFolder(folder: Folder): string {
  return [...versionsOf(folder)]
    .map(([name, { number, flaw }]) => `${name.split('.')[0]}=${number}${flaw ? `(${flaw})` : ''}`)
    .join(' ');
}

function presentIn(folder: Folder): Program[] {
  return programs.filter((each) => !folder[each].isRemoved);
}

function stemOf(program: Program, { isRenamed }: Service): string {
  return isRenamed ? `${program}-b` : program;
}

function launchedNames(program: Program, service: Service): string[] {
  const stem = stemOf(program, service);
  if (service.count === null) return [`${stem}.service`];
  return Array.from({ length: service.count }, (_, i) => `${stem}@${i + 1}.service`);
}

const crash = '/bin/sh -c "sleep 0.5; exit 1"';
const commands: Partial<Record<Flaw, string>> = {
  'cannot start': '/nonexistent/missing',
  crashes: crash,
  'crashes and restarts': crash,
  'job fails': crash,
};

function fileOf(program: Program, service: Service): string {
  const { number, flaw, hasCheck, awaitsMigration } = service;
  const isJob = program === 'migrate';
  const restarts = flaw === 'crashes and restarts' || (flaw === null && number % 2 === 0 && !isJob);
  const lines = [
    '[Unit]',
    awaitsMigration && `After=${jobUnit}`,
    program === 'db' && `After=${neededUnit}`,
    '[Service]',
    isJob && 'Type=oneshot',
    `ExecStart=${(flaw && commands[flaw]) ?? (isJob ? '/bin/sleep 3' : `/bin/${program}`)}`,
    `Environment=VERSION=${number}`,
    restarts && 'Restart=always',
    // Half of these units reach the start limit, and the others crash for ever.
    restarts && number % 4 < 2 && 'RestartSec=2',
    restarts && number % 4 < 2 && 'StartLimitIntervalSec=0',
    flaw === 'fails its check' && 'Environment=HEALTH=never',
    flaw === 'needs a secret' && `LoadCredential=${secretOf(service)}`,
    program === 'db' && 'StateDirectory=db',
    '[X-Fleet]',
    isJob && 'Once=yes',
    (hasCheck || flaw === 'fails its check') && 'Check=http://:8000/up\nCheckStartSec=10',
    flaw === 'has no room' && 'MemoryReservation=64G',
  ];
  return `${lines.filter((line) => line !== false).join('\n')}\n`;
}
