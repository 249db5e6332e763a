import { confinedBackupProjectOf } from '@muster/core/confinement/backup-mark';
import { readConfinedMark } from '@muster/core/confinement/mark';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Unit } from '@muster/core/model/unit';
import { unitDnsNames, reachablePorts } from '@muster/core/options/network-name';
import { parseRequirements } from '@muster/core/options/requirements';
import { mayEndNormally } from '@muster/core/options/service-type';
import { messageOf } from '@muster/core/runtime/errors';
import { compileGlob } from '@muster/core/text/glob';
import { mayRequestCredentials, namedCredentials } from '@muster/core/unit-file/named-credentials';
import { lastOption, parseUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import { machineRequirementsKey } from '../constraints/machine.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';

/** Specs by unit name, so that a plan parses only files that have changed. */
export type UnitSpecCache = Map<string, UnitSpec>;

/** Parses the unit's file into a spec. Returns an error message instead if that fails. */
export function readUnitSpec(
  unit: Pick<Unit, 'name' | 'hash' | 'createRevision'>,
  { files }: ClusterSnapshot,
  cache: UnitSpecCache,
): UnitSpec | string {
  const { name, hash, createRevision } = unit;
  const text = files.get(hash);
  if (text === undefined) return `its unit file ${hash} is not stored`;
  const known = cache.get(name);
  if (known?.hash === hash && known.createRevision === createRevision) return known;
  const content = sharedContent(unit, text);
  if (typeof content === 'string') return content;
  const spec = { name, hash, createRevision, ...content };
  cache.set(name, spec);
  return spec;
}

type Content = Omit<UnitSpec, 'name' | 'hash' | 'createRevision'>;

/** Caches parsed files that do not depend on the unit's name, by hash. Cleared when full. */
const shared = new Map<string, Content>();
const maxShared = 256;

/** Parses a file only once for all services whose name does not affect the result. */
function sharedContent(unit: Pick<Unit, 'name' | 'hash'>, text: string): Content | string {
  const { name, hash } = unit;
  const isOrdinary = name.endsWith('.service') && unitDnsNames(name) !== null;
  if (!isOrdinary || text.includes('%')) return parseContent(unit, text);
  // `Ports=auto` makes an instance avoid its siblings, so the result depends on the template.
  const key = text.includes('auto') ? `${hash} ${templateOf(name)}` : hash;
  const known = shared.get(key);
  if (known !== undefined && !known.requirements.machineOf.includes(name)) return known;
  const content = parseContent(unit, text);
  if (shared.size >= maxShared) shared.clear();
  if (typeof content !== 'string') shared.set(key, content);
  return content;
}

function parseContent(unit: Pick<Unit, 'name' | 'hash'>, text: string): Content | string {
  try {
    const file = parseUnitFile(text);
    const { requirements, problems, disregarded } = parseRequirements(file, unit.name);
    const problem = problems.find((each) => !disregarded.includes(each));
    if (problem !== undefined) return problem;
    const machineKey = machineRequirementsKey(requirements);
    const { resources } = requirements;
    const ports = reachablePorts(unit.name, resources);
    // A template never runs, so it is not sticky and loads no credentials.
    const { isTemplate } = parseUnitName(unit.name);
    const named =
      !isTemplate && mayRequestCredentials(text) ? namedCredentials(file, unit.name) : [];
    const mark = readConfinedMark(text);
    const backsUp = confinedBackupProjectOf(text);
    return {
      requirements: isTemplate ? { ...requirements, isSticky: false } : requirements,
      conflicts: requirements.conflicts.map(compileGlob),
      replaces: requirements.replaces.map(compileGlob),
      machineKey,
      resourceKey: resources === null ? null : `${machineKey} ${JSON.stringify(resources)}`,
      endsWhenDone: mayEndNormally(file),
      ...(lastOption(file, 'Service', 'Type') === 'oneshot' ? { isOneshot: true } : {}),
      ...(ports.length === 0 && requirements.routes === undefined ? {} : { ports }),
      ...(named.length === 0 ? {} : { credentials: named }),
      ...(mark === null ? {} : { confinedIn: mark.project }),
      ...(backsUp === null ? {} : { backsUp }),
    };
  } catch (error) {
    return `its unit file ${unit.hash} does not parse: ${messageOf(error)}`;
  }
}
