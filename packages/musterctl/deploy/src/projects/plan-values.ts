import { xFilesSectionName } from '@muster/core/files/bundle-section';
import { splitArguments } from '@muster/core/quadlet/images';
import { hideUrlSecrets } from '@muster/core/text/hide-credentials';
import type { OptionChangeWithLine, PlanWithLocations } from './located-plan.ts';

type OptionValues = Pick<OptionChangeWithLine, 'before' | 'after'>;

/** These hold names, paths, numbers and keywords. Any other option may have a password. */
const harmlessSections = new Set(['Unit', 'Install', 'Timer', 'Path', 'Slice', xFilesSectionName]);
const harmlessOption =
  /^(?:(?:Memory|CPU|Tasks|Disk|Limit|Restart|Listen|Protect|Private|Machine)\w*|\w*(?:Sec|Directory|Ports?|Image|User|Group)|Type|Volume|Network|Files|Secret|EnvironmentFile|LoadCredential|Route|Check|Sticky|Backup|Global|Conflicts)$/;

/**
 * Removes the lines of files from a plan, and the values of options. Their names stay.
 * @param values - `risky` keeps the values of the options that hold no secrets
 */
export function redactPlanContents(
  plan: PlanWithLocations,
  values: 'all' | 'risky',
): PlanWithLocations {
  const redact = values === 'all' ? placeholders : withoutRiskyValues;
  const changes = plan.changes.map((change) => ({
    ...change,
    options: change.options.map((option) => ({ ...option, ...redact(option) })),
  }));
  const bundles = plan.trees?.map(({ comparison, ...bundle }) => ({
    ...bundle,
    comparison: comparison && {
      ...comparison,
      files: comparison.files.map(({ diff: _diff, ...file }) => file),
    },
  }));
  return { ...plan, changes, ...(bundles && { trees: bundles }) };
}

function placeholders({ before, after }: OptionValues): OptionValues {
  return {
    before: before.length === 0 ? [] : ['(old value)'],
    after: after.length === 0 ? [] : ['(new value)'],
  };
}

function withoutRiskyValues({ section, name, before, after }: OptionChangeWithLine): OptionValues {
  if (harmlessSections.has(section) || harmlessOption.test(name))
    return { before: before.map(hideUrlSecrets), after: after.map(hideUrlSecrets) };
  const changed = name === 'Environment' ? changedVariables({ before, after }) : null;
  return changed ?? placeholders({ before, after });
}

/** Returns null if only the order or the quotes differ. */
function changedVariables({ before, after }: OptionValues): OptionValues | null {
  const [olds, news] = [assignmentsIn(before), assignmentsIn(after)];
  if (olds.symmetricDifference(news).size === 0) return null;
  const named = (words: Set<string>, placeholder: string): string[] =>
    [...words].map((word) => `${/^\w+=(?!=)/.exec(word)?.[0] ?? ''}${placeholder}`);
  return {
    before: named(olds.difference(news), '(old value)'),
    after: named(news.difference(olds), '(new value)'),
  };
}

/** Escapes become numbers first, so that an escaped quote or space does not end a value. */
function assignmentsIn(lines: readonly string[]): Set<string> {
  const plain = lines.map((line) => line.replace(/\\./g, (escape) => `\\${escape.charCodeAt(1)}`));
  return new Set(plain.flatMap(splitArguments));
}
