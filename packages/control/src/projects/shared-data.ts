import { dataToShare } from '@muster/core/options/sticky';
import type { Unit } from '@muster/core/model/unit';
import { groupBy } from '@muster/core/runtime/group-by';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { UnitFacts } from '@muster/core/unit-facts/unit-facts';
import { isSystemdTrue, lastOption, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf, templateOrName } from '@muster/core/unit-file/unit-name';
import { isPathAmong } from '../units/data-harms.ts';
import type { Harm } from '../units/harms.ts';
import type { RevisionDraft } from './draft.ts';
import { hasEarlierFile } from './revision-harms.ts';

/** A unit before or after the change. */
interface Member {
  readonly name: string;
  readonly project: string | null;
  readonly facts: UnitFacts;
  readonly text: string | undefined;
}

/** A directory that a unit shares with another one in a way that cannot work. */
interface Sharing {
  readonly unit: string;
  readonly path: string;
  readonly kind: keyof typeof consequences;
  readonly other: Member;
}

const consequences = {
  project: "on one machine they would change each other's data: choose another directory",
  machine: 'it may run on another machine: tie them together with MachineOf=',
  user: 'it runs as another user, so each start takes it from the other: give both the same User=',
};

/** Finds the data directories that a changed unit shares by mistake. */
export function sharedDataHarms(draft: RevisionDraft): Harm[] {
  const { snapshot, wanted, next, due, destroyed, predecessors } = draft;
  const project = draft.project.name;
  if (!due.some(({ name, hash }) => unitFactsIn(wanted, name, hash).data.length > 0)) return [];
  const stored = ({ name, hash, ...unit }: Unit): [string, Member] => {
    const [facts, text] = [unitFactsIn(snapshot, name, hash), snapshot.files.get(hash)];
    return [name, { name, project: unit.project?.name ?? null, facts, text }];
  };
  const active = [...snapshot.units.values()].filter((unit) => unit.desiredState !== 'inactive');
  const before = new Map(active.map(stored));
  const gone = new Set([...destroyed, ...predecessors, ...next.units.keys()]);
  const members = new Map([...before].filter(([name]) => !gone.has(name)));
  for (const [name, { hash, desiredState }] of next.units) {
    const [facts, text] = [unitFactsIn(wanted, name, hash), wanted.files.get(hash)];
    if (desiredState !== 'inactive') members.set(name, { name, project, facts, text });
  }
  const deployed = [...before.values()].filter(
    (unit) => unit.project === project || next.units.has(unit.name),
  );
  const known = findSharing(before, deployed);
  const changed = due.flatMap(({ name }) => members.get(name) ?? []);
  return findSharing(members, changed).map(({ unit, path, kind, other }) => {
    const owner = other.project === null ? 'no project' : `project ${other.project}`;
    const user = templateOrName(other.name) + (kind === 'project' ? ` of ${owner}` : '');
    return {
      unit,
      message: `${user} uses ${path} too, but ${consequences[kind]}`,
      consent: `ShareData=${path}`,
      isDeployed:
        known.some((each) => each.path === path && each.kind === kind) ||
        hasEarlierFile(draft, unit),
    };
  });
}

function findSharing(members: ReadonlyMap<string, Member>, units: readonly Member[]): Sharing[] {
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
  return units.flatMap((unit) =>
    [...new Set(unit.facts.data)].flatMap((path) =>
      (users.get(path) ?? [])
        .filter((each) => templateOrName(each.name) !== templateOrName(unit.name))
        .slice(0, 20)
        .flatMap((other) => {
          const kind = problemOf(unit, other, path, members);
          if (kind === null || sharesOnPurpose(unit, path) || sharesOnPurpose(other, path))
            return [];
          return { unit: unit.name, path, kind, other };
        })
        .slice(0, 1),
    ),
  );
}

function problemOf(
  unit: Member,
  other: Member,
  path: string,
  members: ReadonlyMap<string, Member>,
): Sharing['kind'] | null {
  const follows = (a: Member, b: Member): boolean => a.facts.machineOf.includes(b.name);
  const isForeign =
    other.project !== unit.project && !follows(unit, other) && !follows(other, unit);
  // `containerCheck` refuses the named volumes of other projects.
  if (isForeign) return path.startsWith('/') ? 'project' : null;
  // With Sticky=no, the data are a cache or on shared storage.
  const mayBeApart = unit.facts.mayLoseData && other.facts.mayLoseData;
  const isTied = [unit, other].some(({ facts }) => facts.isGlobal) || areTied(unit, other, members);
  if (!isTied && !mayBeApart) return 'machine';
  const [own, theirs] = [userOf(unit), userOf(other)];
  return own.name !== theirs.name && (own.isDynamic || theirs.isDynamic) ? 'user' : null;
}

function sharesOnPurpose({ name, text }: Member, path: string): boolean {
  return isPathAmong(dataToShare(tryParseUnitFile(text) ?? { options: [] }, name), path);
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
