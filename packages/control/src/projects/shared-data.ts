import { groupBy } from '@muster/core/runtime/group-by';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { UnitFacts } from '@muster/core/unit-facts/unit-facts';
import { isSystemdTrue, lastOption, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf, templateOrName } from '@muster/core/unit-file/unit-name';
import type { RevisionDraft } from './draft.ts';

/** A unit as it will be after the change. */
interface Member {
  readonly name: string;
  readonly project: string | null;
  readonly facts: UnitFacts;
  readonly text: string | undefined;
}

/** Returns a function that warns of the data directories that a changed unit shares by mistake. */
export function sharedDataDirWarner(draft: RevisionDraft): (unit: string) => string[] {
  const { snapshot, wanted, next, due, destroyed, predecessors } = draft;
  const project = draft.project.name;
  if (!due.some(({ name, hash }) => unitFactsIn(wanted, name, hash).data.length > 0))
    return () => [];
  const gone = new Set([...destroyed, ...predecessors]);
  const members = new Map<string, Member>();
  for (const { name, hash, desiredState, ...unit } of snapshot.units.values()) {
    if (desiredState === 'inactive' || gone.has(name) || next.units.has(name)) continue;
    const [facts, text] = [unitFactsIn(snapshot, name, hash), snapshot.files.get(hash)];
    members.set(name, { name, project: unit.project?.name ?? null, facts, text });
  }
  for (const [name, { hash, desiredState }] of next.units) {
    const [facts, text] = [unitFactsIn(wanted, name, hash), wanted.files.get(hash)];
    if (desiredState !== 'inactive') members.set(name, { name, project, facts, text });
  }
  const uses = [...members.values()].flatMap((member) =>
    member.facts.data.map((path) => ({ path, member })),
  );
  // Keep one instance of each template, so that large projects are not compared pair by pair.
  const users = new Map(
    [...groupBy(uses, ({ path }) => path)].map(([path, all]) => [
      path,
      [...groupBy(all, ({ member }) => templateOrName(member.name)).values()].map(
        ([{ member }]) => member,
      ),
    ]),
  );
  return (name) => {
    const unit = members.get(name);
    if (unit === undefined) return [];
    return [...new Set(unit.facts.data)].flatMap((path) => {
      const others = (users.get(path) ?? []).filter(
        (each) => templateOrName(each.name) !== templateOrName(unit.name),
      );
      const problems = others
        .slice(0, 20)
        .flatMap((other) => problemOf(unit, other, path, members) ?? []);
      return problems.slice(0, 1);
    });
  };
}

function problemOf(
  unit: Member,
  other: Member,
  path: string,
  members: ReadonlyMap<string, Member>,
): string | null {
  const shared = `${templateOrName(other.name)} uses ${path} too`;
  if (other.project !== unit.project) {
    const owner = other.project === null ? 'no project' : `project ${other.project}`;
    return `${shared}, and belongs to ${owner}: on one machine they would change each other's data`;
  }
  const isTied = [unit, other].some(({ facts }) => facts.isGlobal) || areTied(unit, other, members);
  if (!isTied)
    return `${shared}, but may run on another machine: tie them together with MachineOf=`;
  const [own, theirs] = [userOf(unit), userOf(other)];
  if (own.name === theirs.name || !(own.isDynamic || theirs.isDynamic)) return null;
  return `${shared}, but as another user, so each start takes it from the other: give both the same User=`;
}

/** Two units are tied if `MachineOf=` or `MachineID=` leads both to the same unit or machine. */
function areTied(a: Member, b: Member, members: ReadonlyMap<string, Member>): boolean {
  const anchorsOf = ({ name }: Member): Set<string> => {
    const anchors = new Set([name]);
    // The loop also visits the entries that it adds.
    for (const each of anchors) {
      const { machineOf = [], machineId = null } = members.get(each)?.facts.requirements ?? {};
      for (const anchor of [...machineOf, machineId]) if (anchor !== null) anchors.add(anchor);
    }
    return new Set(
      [...anchors].map((anchor) => (members.has(anchor) && templateOf(anchor)) || anchor),
    );
  };
  const ofA = anchorsOf(a);
  return !anchorsOf(b).isDisjointFrom(ofA);
}

function userOf({ name, text }: Member): { readonly name: string; readonly isDynamic: boolean } {
  const file = tryParseUnitFile(text) ?? { options: [] };
  const isDynamic = isSystemdTrue(lastOption(file, 'Service', 'DynamicUser'));
  const implied = isDynamic ? parseUnitName(name).prefix : 'root';
  return { name: lastOption(file, 'Service', 'User') ?? implied, isDynamic };
}
