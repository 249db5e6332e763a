import { Random } from '@muster/sim/random';
import type { History, Step } from './oracle.ts';
import { folderOf } from './parts.ts';
import type { Dependency, Design, Kind, Part } from './parts.ts';

const changesPerSeed = 5;
/** With this many parts, the removal of one stays below the limit of `apply`. */
const fewestParts = 5;

const kindWeights: Record<Kind, number> = {
  daemon: 5,
  workers: 1,
  setup: 4,
  socket: 3,
  timer: 1,
  path: 1,
  mount: 1.5,
  slice: 1,
  target: 1,
};

const editWeights = {
  version: 4,
  resource: 3,
  'drop-in': 2,
  dependencies: 2,
  enablement: 1,
  rename: 4,
  'rename and edit': 1,
  remove: 2,
  add: 1,
};

const unitOptions = ['Requires', 'Requires', 'Wants', 'BindsTo', 'PartOf'];

/** The options with which a service can depend on each kind of part. */
const optionsFor: Partial<Record<Kind, readonly string[]>> = {
  daemon: unitOptions,
  setup: unitOptions,
  socket: ['Requires', 'Wants'],
  mount: ['RequiresMountsFor', 'WorkingDirectory'],
  slice: ['Slice'],
  target: ['WantedBy', 'PartOf', 'Requires'],
};

interface Change {
  readonly description: string;
  readonly parts: readonly Part[];
}

function drawDependencies(random: Random, kind: Kind, earlier: readonly Part[]): Dependency[] {
  if (kind === 'mount' || kind === 'slice') return [];
  // The observation runs the jobs, which would start a launched unit that muster has left down.
  const isJob = kind === 'timer' || kind === 'path';
  return earlier.flatMap((other) => {
    const options = optionsFor[other.kind];
    const isService = other.kind === 'daemon' || other.kind === 'setup';
    if (options === undefined || (isJob && other.isEnabled)) return [];
    if (kind === 'target' && !isService) return [];
    const isLikely = !other.isEnabled || !isService;
    return random.chance(isLikely ? 0.5 : 0.3)
      ? { on: other.id, option: random.pick(options) }
      : [];
  });
}

function drawPart(random: Random, id: number, earlier: readonly Part[]): Part {
  const kind = random.weighted(kindWeights);
  return {
    id,
    kind,
    name: `${kind}${id}`,
    style: random.below(4),
    version: 1,
    resource: 1,
    dropIn: random.chance(0.25) ? 1 : 0,
    isEnabled: !(canBeDisabled(kind) && random.chance(0.2)),
    isBad: false,
    dependencies: drawDependencies(random, kind, earlier),
  };
}

function canBeDisabled(kind: Kind): boolean {
  return ['daemon', 'setup', 'mount', 'slice'].includes(kind);
}

/** @param serial - a number that no earlier edit has had, for versions and names */
function drawEdit(random: Random, parts: readonly Part[], serial: number): Change {
  const edit = random.weighted(editWeights);
  if (edit === 'add' || (edit === 'remove' && parts.length <= fewestParts)) {
    const added = drawPart(random, serial, parts);
    return { description: `add ${added.name}`, parts: [...parts, added] };
  }
  const part = random.pick(parts);
  const index = parts.indexOf(part);
  const description = `${edit} ${part.name}`;
  if (edit === 'remove') return { description, parts: parts.toSpliced(index, 1) };
  const name = `${part.kind}${serial}`;
  const changes: Record<typeof edit, Partial<Part>> = {
    version: { version: serial },
    resource: { resource: part.resource + 1 },
    'drop-in': { dropIn: part.dropIn > 0 && random.chance(0.5) ? 0 : serial },
    dependencies: { dependencies: drawDependencies(random, part.kind, parts.slice(0, index)) },
    enablement: { isEnabled: !part.isEnabled || !canBeDisabled(part.kind) },
    rename: { name },
    'rename and edit': { name, version: serial },
  };
  return { description, parts: parts.with(index, { ...part, ...changes[edit] }) };
}

/** Draws one or two edits that change the files. */
function drawChange(random: Random, design: Design, serial: number): Change {
  const first = drawEdit(random, design.parts, serial);
  const text = (parts: readonly Part[]): string => JSON.stringify(folderOf({ ...design, parts }));
  let change = first;
  if (random.chance(0.5)) {
    const { description, parts } = drawEdit(random, first.parts, serial + 1);
    const removed = design.parts.filter(({ id }) => !parts.some((part) => part.id === id));
    if (removed.length < 2) change = { description: `${first.description}, ${description}`, parts };
  }
  return text(change.parts) === text(design.parts) ? drawChange(random, design, serial) : change;
}

/** Breaks a service that is sure to run. @returns null if there is none */
function withBadVersion(random: Random, { description, parts }: Change): Change | null {
  const candidates = parts.filter(
    ({ kind, isEnabled }) => isEnabled && ['daemon', 'workers', 'setup'].includes(kind),
  );
  if (candidates.length === 0) return null;
  const part = random.pick(candidates);
  return {
    description: `${description}, break ${part.name}`,
    parts: parts.with(parts.indexOf(part), { ...part, isBad: true }),
  };
}

function drawDesign(random: Random, seed: number): Design {
  const parts: Part[] = [];
  const count = fewestParts + random.below(3);
  while (parts.length < count) parts.push(drawPart(random, parts.length, parts));
  const firstPort = 10_000 + (seed % 200) * 100;
  const project = `s${seed}`;
  return { project, prefix: `${project}_`, firstPort, isTogether: random.chance(0.3), parts };
}

/** Returns a first folder and five changes of it. The same seed gives the same history. */
export function generateHistory(seed: number): History {
  const random = new Random(seed).fork('changes');
  const first = drawDesign(random, seed);
  let current = { design: first, folder: folderOf(first) };
  let previous = current;
  const steps: Step[] = [{ kind: 'apply', description: 'the first', folder: current.folder }];
  while (steps.length <= changesPerSeed) {
    if (steps.length > 1 && steps.at(-1)?.kind === 'apply' && random.chance(0.25)) {
      current = previous;
      const description = `back from ${steps.at(-1)?.description}`;
      steps.push({ kind: 'undo', description, folder: current.folder });
      continue;
    }
    const change = drawChange(random, current.design, 8 + steps.length * 2);
    const bad = random.chance(0.25) ? withBadVersion(random, change) : null;
    const { description, parts } = bad ?? change;
    const design = { ...first, parts };
    const folder = folderOf(design);
    steps.push({ kind: bad === null ? 'apply' : 'bad version', description, folder });
    if (bad === null) [previous, current] = [current, { design, folder }];
  }
  return { title: `seed ${seed}`, project: first.project, prefix: first.prefix, steps };
}
