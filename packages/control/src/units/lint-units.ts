import type { UnitLinter } from '@muster/core/interfaces/unit-linter';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { companionUnitNames, companionWarnings } from '@muster/core/options/companions';
import type { CompanionUnit } from '@muster/core/options/companions';
import type { Clock } from '@muster/core/runtime/clock';
import { withTimeout } from '@muster/core/runtime/timeout';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import type {
  ProjectPlanBody,
  ProjectApplyRequest,
  UnitWriteRequest,
  UnitWriteResultBody,
} from '@muster/protocol/bodies';

interface Sources {
  readonly units: Pick<UnitRegistry, 'units'>;
  readonly linter?: UnitLinter;
  readonly clock: Pick<Clock, 'sleep'>;
}

/** How long the response waits for the warnings of systemd-analyze after the write. */
const graceMs = 500;
/** The most files of a plan that are linted. systemd could not check more within `graceMs`. */
const maxPlannedFiles = 200;

/**
 * Carries out requests for units, and adds warnings to the results of units that got new content.
 * One source is systemd, which checks the files during the write. The other is a check for
 * companions: units that systemd starts on the same machine, such as the service of a timer.
 * @param write - carries out the requests
 */
export async function writeAndLintUnits(
  { units, linter, clock }: Sources,
  requests: readonly UnitWriteRequest[],
  write: () => Promise<readonly UnitWriteResultBody[]>,
): Promise<readonly UnitWriteResultBody[]> {
  const files = new Map(
    requests.flatMap(({ name, file }) => (file === undefined ? [] : [[name, file]])),
  );
  if (files.size === 0) return write();
  const linting = linter?.lint(files);
  const results = await write();
  const isNew = new Set(results.filter((result) => result.isNewContent).map(({ name }) => name));
  if (isNew.size === 0) return results;
  const findings = linting && (await withTimeout(linting, graceMs, clock));
  const missing = await missingCompanions(units, files, isNew);
  return results.map((result) => {
    if (!result.isNewContent) return result;
    const ofSystemd = (findings?.get(result.name) ?? []).map(({ message }) => message);
    const more = [...(missing.get(result.name) ?? []), ...ofSystemd];
    return more.length === 0 ? result : { ...result, warnings: [...result.warnings, ...more] };
  });
}

/** Adds the findings of systemd to the warnings of the units for which a plan has a new file. */
export async function withSystemdWarnings(
  { linter, clock }: Sources,
  { units = [] }: ProjectApplyRequest,
  plan: ProjectPlanBody,
): Promise<ProjectPlanBody> {
  const isNew = new Set(
    plan.changes
      .filter(({ action, options }) => action === 'create' || options.length > 0)
      .map(({ unit }) => unit),
  );
  const files = new Map(
    units
      .flatMap(({ name, file }) =>
        file !== undefined && isNew.has(name) ? [[name, file] as const] : [],
      )
      .slice(0, maxPlannedFiles),
  );
  if (linter === undefined || files.size === 0) return plan;
  const findings = await withTimeout(linter.lint(files), graceMs, clock);
  const changes = plan.changes.map((change) => {
    const more = (findings?.get(change.unit) ?? []).map(({ message }) => message);
    return { ...change, warnings: [...change.warnings, ...more] };
  });
  return { ...plan, changes };
}

/**
 * Most units have no companions. This check avoids parsing their files. It does not use `\s`, which
 * also matches line breaks and would take minutes for a file with very many blank lines.
 */
export const mayHaveCompanions =
  /^[ \t]*(?:(?:OnFailure|OnSuccess|Pod)\s*=|\[(?:Timer|Path|Socket|Pod)\])/m;

/** Returns the warnings for each unit whose companions are missing in the cluster. */
async function missingCompanions(
  registry: Pick<UnitRegistry, 'units'>,
  files: ReadonlyMap<string, string>,
  isNew: ReadonlySet<string>,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const parsed = new Map<string, UnitFile>();
  for (const [name, text] of files) {
    if (!isNew.has(name) || !mayHaveCompanions.test(text)) continue;
    const file = tryParseUnitFile(text);
    if (file !== null) parsed.set(name, file);
  }
  const names = new Set([...parsed].flatMap(([name, file]) => companionUnitNames(file, name)));
  if (names.size === 0) return new Map();
  // The units are already written. If etcd fails now, only these warnings are missing.
  const stored = await registry.units([...names]).catch(() => null);
  if (stored === null) return new Map();
  const find = (name: string): CompanionUnit | null => {
    const found = stored.get(name);
    const file = tryParseUnitFile(found?.file);
    if (found === undefined || file === null) return null;
    return { file, isWanted: found.unit.desiredState !== 'inactive' };
  };
  return new Map([...parsed].map(([name, file]) => [name, companionWarnings(file, name, find)]));
}
