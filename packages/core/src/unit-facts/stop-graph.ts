import { nameOfTriggeredUnit } from '../options/companions.ts';
import { enclosingSlices, requiredMounts, withParents } from '../options/dependencies.ts';
import { readUnitListOption } from '../options/option-values.ts';
import { isInactiveWhenDone } from '../options/service-type.ts';
import { joinedPodAndNetworkUnits } from '../quadlet/stored-text.ts';
import { tryParseUnitFile } from '../unit-file/parser.ts';

/**
 * How another unit bears on a unit:
 * - `needs`: the unit stops with the other one, and cannot start without it.
 * - `follows`: it only stops with the other one.
 * - `conflicts`: it stops when the other one starts.
 * - `socket`: the other one is its socket, which cannot start while the unit runs.
 */
type Relation = 'needs' | 'follows' | 'conflicts' | 'socket';

/** The relations that one unit file declares, also on behalf of other units. */
export interface StopLinks {
  readonly edges: readonly (readonly [unit: string, relation: Relation, other: string])[];
  readonly aliases: readonly string[];
  /** The unit is inactive when its work is done. */
  readonly isJob: boolean;
}

const noLinks: StopLinks = { edges: [], aliases: [], isJob: false };

/** Most files have none of these options, and need not be parsed. */
const mayHaveLinks =
  /^(?:Requi|BindsTo|PartOf|StopProp|PropagatesStop|Conflicts|Alias|Slice|Pod|Network|Volume|Root|\w+Directory|Type=oneshot)/m;

export function readStopLinks(name: string, text: string): StopLinks {
  const isPlain = name.endsWith('.service') && !mayHaveLinks.test(text);
  const file = isPlain ? null : tryParseUnitFile(text);
  if (file === null) return noLinks;
  const named = (...options: string[]) => readUnitListOption(file, name, 'Unit', options);
  const installed = (option: string) => readUnitListOption(file, name, 'Install', [option]);
  const to = (relation: Relation, others: readonly string[]) =>
    others.map((other) => [name, relation, other] as const);
  const from = (relation: Relation, others: readonly string[]) =>
    others.map((other) => [other, relation, name] as const);
  const slices = name.endsWith('.slice')
    ? withParents({ unit: name, line: '' }).slice(0, -1)
    : enclosingSlices(file, name);
  const implied = [...requiredMounts(file, name), ...slices];
  const service = name.endsWith('.socket') ? nameOfTriggeredUnit(file, name) : null;
  return {
    edges: [
      ...to('needs', named('Requires', 'Requisite', 'BindsTo')),
      ...to('needs', [...joinedPodAndNetworkUnits(file), ...implied.map(({ unit }) => unit)]),
      ...from('needs', installed('RequiredBy')),
      ...to('follows', named('PartOf', 'StopPropagatedFrom')),
      ...from('follows', named('PropagatesStopTo')),
      ...to('conflicts', named('Conflicts')),
      ...from('conflicts', named('Conflicts')),
      ...from('socket', service === null ? [] : [service]),
    ],
    aliases: installed('Alias'),
    isJob: isInactiveWhenDone(file),
  };
}

/** The ways in which systemd passes a stop on among the units of one machine. */
export class StopGraph {
  readonly #links: ReadonlyMap<string, StopLinks>;
  readonly #edges = new Map<string, { relation: Relation; other: string }[]>();
  readonly #followers = new Map<string, { relation: Relation; unit: string }[]>();

  constructor(links: ReadonlyMap<string, StopLinks>) {
    this.#links = links;
    const units = new Map<string, string>();
    for (const [unit, { aliases }] of links) for (const alias of aliases) units.set(alias, unit);
    const resolve = (name: string): string => units.get(name) ?? name;
    for (const { edges } of links.values()) {
      for (const [from, relation, to] of edges) {
        const [unit, other] = [resolve(from), resolve(to)];
        this.#edges.getOrInsert(unit, []).push({ relation, other });
        this.#followers.getOrInsert(other, []).push({ relation, unit });
      }
    }
  }

  /** Returns the unit and all that go down when it is stopped or restarted. */
  stoppedWith(first: string, isRestart: boolean): Set<string> {
    const units = new Set([first]);
    for (const name of units) {
      for (const { relation, unit } of this.#followers.get(name) ?? []) {
        const makesWay = relation === 'socket' && isRestart && name === first;
        if (relation === 'needs' || relation === 'follows' || makesWay) units.add(unit);
      }
    }
    return units;
  }

  /** Returns the units that bear directly on a unit in one of these ways. */
  related(unit: string, ...relations: readonly Relation[]): string[] {
    const edges = this.#edges.get(unit) ?? [];
    return edges.filter(({ relation }) => relations.includes(relation)).map(({ other }) => other);
  }

  /** Returns whether the file of `unit` has `RequiredBy=` with the other unit. */
  isRequiredByLink(unit: string, by: string): boolean {
    const edges = this.#links.get(unit)?.edges ?? [];
    return edges.some(([from, relation]) => from === by && relation === 'needs');
  }

  isJob(unit: string): boolean {
    return this.#links.get(unit)?.isJob === true;
  }
}
