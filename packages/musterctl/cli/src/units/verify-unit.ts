import { checkUnitFile } from '@muster/core/lint/check-unit-file';
import { companionWarnings, onceJobMisuses } from '@muster/core/options/companions';
import type { CompanionUnit } from '@muster/core/options/companions';
import { ignoredProtections } from '@muster/core/options/ignored-protections';
import { parseRequirements, unknownOptionWarnings } from '@muster/core/options/requirements';
import { UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { tagsToPin } from '@muster/core/quadlet/choose-pins';
import { withImagePins } from '@muster/core/quadlet/pinned-images';
import { optionsWithLineNumbers, parseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { reservedNameProblem } from '@muster/core/unit-file/reserved-names';
import type { SystemdFinding } from '@muster/core/unit-file/systemd-findings';
import { checkUnitName } from '@muster/core/unit-file/unit-name';
import { findLineOfMessage } from '@muster/cli-base/output/line-of-message';

/** An error or a warning about a unit file. */
export interface LintFinding {
  /** The line, counted from 1; null if the finding is not about one line. */
  readonly line: number | null;
  /** An error means that the cluster or systemd refuses the file, or muster ignores a part. */
  readonly severity: 'error' | 'warning';
  /** The rule of a confined project that is broken. Other findings have no code. */
  readonly code?: string;
  /** The message, as one sentence without a full stop. */
  readonly message: string;
}

/** Information from outside the unit file. */
interface KnownOthers {
  readonly systemdFindings?: readonly SystemdFinding[] | undefined;
  /** Why the local podman refuses a Quadlet file. */
  readonly podmanRefusal?: string | undefined;
  /** Warnings that units which share a network or data may be placed on different machines. */
  readonly placementWarnings?: readonly string[] | undefined;
  readonly isInProject?: boolean;
  readonly findUnit?: (name: string) => CompanionUnit | null;
}

/**
 * Checks a unit file like the API does before it stores one. An unknown option of `[X-Fleet]` is an
 * error here, but only a warning in the API.
 * @param others - findings of the local systemd, and the other units that are checked. What systemd
 *   only ignores is a warning, because the machines may run a newer version.
 * @returns the errors, then the warnings, each sorted by line
 */
export function verifyUnit(name: string, text: string, others: KnownOthers = {}): LintFinding[] {
  const { systemdFindings = [], findUnit = () => null, placementWarnings = [] } = others;
  const nameProblem = checkUnitName(name) ?? reservedNameProblem(name);
  const nameErrors = nameProblem === null ? [] : [errorFinding(null, nameProblem)];
  try {
    const located = [...optionsWithLineNumbers(text)];
    const file = parseUnitFile(text);
    const { problems, warnings, systemdRefusals } = checkUnitFile(
      others.isInProject ? withStandInPins(name, file) : file,
      name,
    );
    const unknown = new Set([...unknownOptionWarnings(file), ...ignoredProtections(file)]);
    const lineFor = (message: string): number | null => findLineOfMessage(message, located);
    const misuses = onceJobMisuses(file, name, (unit) => {
      const known = findUnit(unit);
      return known && parseRequirements(known.file, unit).requirements.isOnce;
    });
    const refusals = [...problems, ...misuses].concat(others.podmanRefusal ?? []);
    const ownWarnings = [
      ...warnings,
      ...companionWarnings(file, name, findUnit),
      ...placementWarnings,
    ].filter((message) => !unknown.has(message) && !systemdRefusals.includes(message));
    const findings = [
      ...[...refusals, ...unknown, ...systemdRefusals].map((each) =>
        errorFinding(lineFor(each), each),
      ),
      ...ownWarnings.map((each) => warningFinding(lineFor(each), each)),
      ...systemdFindings.map(({ line, message, isRefusal }) =>
        (isRefusal === true ? errorFinding : warningFinding)(line, message),
      ),
    ].sort((a, b) => (a.line ?? 0) - (b.line ?? 0));
    return [
      ...nameErrors,
      ...findings.filter(({ severity }) => severity === 'error'),
      ...findings.filter(({ severity }) => severity === 'warning'),
    ];
  } catch (thrown) {
    if (!(thrown instanceof UnitFileSyntaxError)) throw thrown;
    return [...nameErrors, errorFinding(thrown.line, thrown.reason)];
  }
}

/** A deploy pins the tags of a project, so they need no warning that they may move. */
function withStandInPins(name: string, file: UnitFile): UnitFile {
  const [tags] = tagsToPin([{ name, options: file.options }], new Map()).values();
  const pins = tags?.map((tag) => ({ tag, digest: `sha256:${'0'.repeat(64)}`, restarts: false }));
  return pins ? { options: withImagePins(file.options, pins) } : file;
}

export function errorFinding(line: number | null, message: string): LintFinding {
  return { line, severity: 'error', message };
}

export function warningFinding(line: number | null, message: string): LintFinding {
  return { line, severity: 'warning', message };
}
