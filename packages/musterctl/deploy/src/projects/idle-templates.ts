import { isTriggerUnit, triggeredUnit } from '@muster/core/options/companions';
import { handlersOf } from '@muster/core/options/dependencies';
import { quotedSettingsLine } from '@muster/core/projects/start-advice';
import { lastOption, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf, templateOrName } from '@muster/core/unit-file/unit-name';
import type { ProjectApplyRequest, ProjectPlanBody } from '@muster/protocol/bodies';

/** Warns of new templates of which nothing will run, unless muster.yaml asks for 0 instances. */
export function withIdleTemplateWarnings(
  plan: ProjectPlanBody,
  { units }: ProjectApplyRequest,
): ProjectPlanBody {
  // An undo sends no units, and has no muster.yaml to correct.
  if (units === undefined) return plan;
  const used = new Set(units.map(({ name, isCounted }) => (isCounted ? name : templateOf(name))));
  const idle = plan.changes.filter(
    ({ unit, action, to }) =>
      action === 'create' && to === 'inactive' && parseUnitName(unit).isTemplate && !used.has(unit),
  );
  if (idle.length === 0) return plan;

  const files = new Map(units.map(({ name, file }) => [name, tryParseUnitFile(file)]));
  // Such a template needs no instances of its own. If it is in the wrong place, the other unit warns.
  const startedByOthers = new Set(
    [...files]
      .flatMap(([name, file]) =>
        file ? [triggeredUnit(file, name), ...handlersOf(file, name)] : [],
      )
      .map((name) => templateOrName(name ?? '')),
  );
  const changes = plan.changes.map((change) => {
    const { unit, warnings } = change;
    const file = files.get(unit);
    if (!idle.includes(change) || startedByOthers.has(unit) || !file) return change;
    const some = quotedSettingsLine(unit, looksLikeReplicas(unit, file) ? '1' : '[NAME]');
    const warning = `no instance of this template runs: add ${some} under "units:" in muster.yaml, or ${quotedSettingsLine(unit, '0')} if that is intended`;
    return { ...change, warnings: [...warnings, warning] };
  });
  return { ...plan, changes };
}

/**
 * Whether instances may simply be numbered. The instance of a job or a timer usually names what it
 * works on, and so does one that the file uses, unless the file was written for a cluster.
 */
function looksLikeReplicas(name: string, file: UnitFile): boolean {
  if (isTriggerUnit(name) || lastOption(file, 'Service', 'Type') === 'oneshot') return false;
  const usesInstance = file.options.some(
    (option) => option.name !== 'Description' && /%[iIf]/.test(option.value),
  );
  return !usesInstance || file.options.some(({ section }) => section === 'X-Fleet');
}
