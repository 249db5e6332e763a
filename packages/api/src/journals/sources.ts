import { RequestError } from '@muster/control/common/errors';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { quadletUnitName } from '@muster/core/quadlet/file-names';
import { InvalidInputError, NotFoundError } from '@muster/core/runtime/errors';
import { compileGlob } from '@muster/core/text/glob';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { MergedJournalRequest } from '@muster/protocol/journal';
import { quoted } from '@muster/protocol/schemas/quoted';

export const maxJournalMachines = 50;
const askedForMs = 7 * 24 * 3600_000;

/** When each unit left a machine, in ms since the epoch. Null if it is still there. */
export type UnitDepartureTimes = ReadonlyMap<string, number | null>;

type Records = Pick<ClusterSnapshot, 'units' | 'placements' | 'states'>;

/** Returns the machines whose journals to read. Those that have one of the units now come first. */
export function journalSourceMachines(
  records: Records,
  request: MergedJournalRequest,
  now: number,
): ReadonlyMap<string, UnitDepartureTimes> {
  const sources = new Map<string, Map<string, number | null>>();
  const add = (machine: string, unit: string, leftAt: number | null): void => {
    if (request.machine !== undefined && request.machine !== machine) return;
    const stays = sources.get(machine) ?? new Map<string, number | null>();
    if (!stays.has(unit)) sources.set(machine, stays.set(unit, leftAt));
  };
  const names = namesIn(records, request).filter(matcherOf(request.units ?? []));
  for (const name of names) {
    for (const { machine } of records.placements.get(name)?.machines ?? [])
      add(machine, name, null);
    for (const each of [name, surgeNameOf(name)])
      for (const machine of records.states.get(each)?.keys() ?? []) add(machine, name, null);
  }
  for (const name of names) {
    for (const { machine, at = now } of records.placements.get(name)?.left ?? []) {
      if (now - at < askedForMs) add(machine, name, at);
    }
  }
  return sources;
}

/** Throws if a new request names an unknown unit, or units on no machine or on too many. */
export function validateJournalSelection(
  records: Records,
  request: MergedJournalRequest,
  sources: ReadonlyMap<string, UnitDepartureTimes>,
): void {
  const { units = [], project, machine, follow } = request;
  const names = namesIn(records, request);
  const owner = project === undefined ? 'the cluster' : `project ${quoted(project)}`;
  const known = new Set(names);
  const unknown = units.find((word) => !known.has(word) && !names.some(matcherOf([word])));
  if (unknown !== undefined) throw new NotFoundError(`${owner} has no unit ${quoted(unknown)}`);
  if (names.length === 0) throw new NotFoundError(`${owner} has no units`);
  if (sources.size === 0 && follow !== true) {
    const where = machine === undefined ? 'any machine' : 'that machine';
    const message = `none of these units is on ${where}, or was there lately`;
    throw new RequestError('not-placed', message);
  }
  const holders = [...sources.values()].filter((stays) => [...stays.values()].includes(null));
  if (holders.length > maxJournalMachines) {
    throw new InvalidInputError(
      `these units are on ${holders.length} machines, and at most ${maxJournalMachines} journals are merged; name fewer units, or a machine`,
    );
  }
}

/** Includes units that have only a state, as those kept after a restore may. */
function namesIn({ units, states }: Records, { project }: MergedJournalRequest): string[] {
  const all = [...new Set([...units.keys(), ...states.keys()])];
  return all.filter((name) => project === undefined || units.get(name)?.project?.name === project);
}

function matcherOf(words: readonly string[]): (name: string) => boolean {
  if (words.length === 0) return () => true;
  const exact = new Set(words);
  const globs = words
    .filter((word) => /[*?[]/.test(word))
    .flatMap((pattern) => [pattern, quadletUnitName(pattern) ?? `${pattern}.service`])
    .map(compileGlob);
  return (name) =>
    exact.has(name) ||
    exact.has(templateOf(name) ?? name) ||
    globs.some((glob) => glob.matches(name));
}
