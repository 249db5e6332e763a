import { togetherTargetName } from '../options/implied-placement.ts';
import { fleetSection } from '../options/option-values.ts';
import { quadletTypeIn } from '../quadlet/stored-text.ts';
import { UnitFileSyntaxError } from '../runtime/errors.ts';
import { namedCredentials } from '../unit-file/named-credentials.ts';
import {
  lastOption,
  optionsWithLineNumbers,
  tryParseUnitFile,
  serializeUnitFile,
} from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { reservedNameProblem } from '../unit-file/reserved-names.ts';
import { maxUnitFileBytes } from '../unit-file/size-limits.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';
import { defaultReservations, missingDefaultAmounts, openInputInSandbox } from './adapt-service.ts';
import {
  confinedSections,
  confinementAllowList,
  remedyForOption,
  allowListContextOf,
} from './allow-list.ts';
import type { RevisionUnitNames, AllowListContext, PerUnitLimits } from './allow-list.ts';
import { confinementMarkOption, confinementVersion, readConfinedMark } from './mark.ts';
import {
  isConfinableProjectName,
  isProjectOwnedName,
  isProjectUnitName,
  projectNamePrefix,
  projectServiceName,
} from './ownership.ts';
import { confinementLineRefusal, confinementUnitRefusal } from './refusal.ts';
import type { ConfinementRefusal, ConfinementViolation } from './refusal.ts';
import {
  defaultLimitOptions,
  impliedByDynamicUser,
  readSandboxLimits,
  sandboxOptions,
} from './sandbox.ts';

interface ConfinedUnit {
  /** The normalised text with the sandbox and the `Confined=` line. Null if there are refusals. */
  readonly text: string | null;
  readonly refusals: readonly ConfinementRefusal[];
}

const maxRefusals = 50;

/**
 * Validates a unit of a confined project, and adds the sandbox to its text. A template and its
 * instances get the same text, but each name has to be checked. An already confined text passes,
 * and gets the sandbox of these limits. This does not replace `checkUnitFile`.
 */
export function confineUnit(
  name: string,
  text: string,
  limits: PerUnitLimits,
  units: RevisionUnitNames,
): ConfinedUnit {
  try {
    const lines = openInputInSandbox(limits.project, [...optionsWithLineNumbers(text)]);
    return confineLines(name, lines, limits, units);
  } catch (error) {
    if (!(error instanceof UnitFileSyntaxError)) throw error;
    const refusal = confinementUnitRefusal(name, 'confined-syntax', error.reason);
    return refused({ ...refusal, line: error.line });
  }
}

function refused(...refusals: readonly ConfinementRefusal[]): ConfinedUnit {
  return { text: null, refusals };
}

function confineLines(
  name: string,
  lines: readonly (UnitOption & { readonly line: number })[],
  limits: PerUnitLimits,
  units: RevisionUnitNames,
): ConfinedUnit {
  const { type } = parseUnitName(name);
  const file = { options: lines.map(onOneLine) };
  const sections = confinedSections.get(type);
  const isOtherTarget = type === 'target' && name !== togetherTargetName(limits.project);
  if (sections === undefined || isOtherTarget || quadletTypeIn(file) !== null) {
    const message =
      'a sandboxed project has only services, timers and sockets, and no containers: write a .service, and bring its program with Files=';
    return refused(confinementUnitRefusal(name, 'confined-type', message));
  }
  const forced = [...sandboxOptions(type, file, limits), confinementMarkOption(limits.project)];
  const repeated = new Set([...forced, ...tolerated(type, file, limits.project)].map(keyOf));
  const context = allowListContextOf(name, file, limits, units);
  const refusals = nameRefusals(name, limits.project);
  const own: UnitOption[] = [];
  for (const line of lines) {
    const option = onOneLine(line);
    if (option.section === 'Install' || repeated.has(keyOf(option))) continue;
    const fault = faultOf(option, sections, forced, context);
    if (fault === null) own.push(option);
    else if (refusals.push(confinementLineRefusal(name, line, fault)) >= maxRefusals) break;
  }
  if (type === 'service') {
    const amounts = missingDefaultAmounts(file.options);
    refusals.push(...missingAmounts(name, { options: [...file.options, ...amounts] }));
    own.push(...amounts, ...defaultLimitOptions(file), ...defaultReservations(file.options));
  }
  if (refusals.length > 0) return refused(...refusals);
  const text = serializeUnitFile({ options: [...own, ...forced] });
  if (Buffer.byteLength(text) <= maxUnitFileBytes) return { text, refusals };
  const message = `with its sandbox the unit file has more than ${maxUnitFileBytes} bytes: move scripts and data to Files=`;
  return refused(confinementUnitRefusal(name, 'confined-syntax', message));
}

/** Joins continuation lines, so that systemd and muster cannot disagree on where a line ends. */
function onOneLine(option: UnitOption): UnitOption {
  const { section, name } = option;
  return { section, name, value: lastOption({ options: [option] }, section, name) ?? '' };
}

function keyOf({ section, name, value }: UnitOption): string {
  return `[${section}]${name}=${/^(?:true|on|1)$/.test(value) ? 'yes' : value}`;
}

/** Returns the lines to drop, such as an earlier sandbox that an undo brings back. */
function tolerated(type: string, file: UnitFile, project: string): UnitOption[] {
  const isMarked = file.options.map(keyOf).includes(keyOf(confinementMarkOption(project)));
  const earlier = isMarked ? sandboxOptions(type, file, readSandboxLimits(project, file)) : [];
  const strategies = ['rolling', 'blue-green'].map((value) => ({
    section: fleetSection,
    name: 'Strategy',
    value,
  }));
  return [...impliedByDynamicUser, ...earlier, ...strategies];
}

/** Warns of what `confineUnit` changes in a file. The sandbox has no rules for surge copies. */
export function confinementWarnings(text: string | undefined): string[] {
  const file = tryParseUnitFile(text);
  if (file === null) return [];

  const warnings: string[] = [];
  if (lastOption(file, fleetSection, 'Strategy') === 'blue-green')
    warnings.push(
      'Strategy=blue-green has no effect in a sandboxed project: the unit gets a rolling update',
    );
  const amounts = missingDefaultAmounts(file.options).map(({ name, value }) => `${name}=${value}`);
  if (amounts.length > 0 && file.options.some(({ section }) => section === 'Service'))
    warnings.push(
      `it gets ${amounts.join(' and ')} in a sandboxed project: if it needs more, write that in [Service]`,
    );
  return warnings;
}

function faultOf(
  option: UnitOption,
  sections: readonly string[],
  forced: readonly UnitOption[],
  context: AllowListContext,
): ConfinementViolation | null {
  const { section, name, value } = option;
  const rule = sections.includes(section)
    ? confinementAllowList.get(section)?.get(name)
    : undefined;
  if (rule === undefined) {
    const isForced = forced.some((each) => each.section === section && each.name === name);
    const where = `in a sandboxed project${isForced ? ', whose sandbox sets it' : ''}`;
    const phrase = `is not allowed ${where}: ${remedyForOption(option, sections)}`;
    return [isForced ? 'confined-sandbox' : 'confined-option', phrase];
  }
  // systemd stops reading at a noncharacter, and a regex treats a separator as a line break.
  if (/(?!\t)[\p{Cc}\p{Zl}\p{Zp}\p{Noncharacter_Code_Point}\uFEFF]/u.test(value))
    return ['confined-syntax', 'has a control character: remove it, or write an escape like \\x1b'];
  // If the instance expands to nothing, the backslash could join the next line to this one.
  if (/\\[ \t]*%[iI]/.test(value))
    return ['confined-syntax', 'has a backslash before the instance: remove it, or write \\x5c'];
  return value === '' ? null : (rule(value, context) ?? foreignCredential(option, context));
}

/** A path below /run/credstore in any option makes muster bring that credential to the machine. */
function foreignCredential(
  option: UnitOption,
  { project, prefix, instance }: AllowListContext,
): ConfinementViolation | null {
  const named = namedCredentials({ options: [option] }, instance);
  if (named.every(({ name }) => isProjectOwnedName(project, name))) return null;
  return [
    'confined-credential',
    `names a secret that is not one of ${project}: write LoadCredential=${prefix}NAME, and read %d/${prefix}NAME`,
  ];
}

function nameRefusals(name: string, project: string): ConfinementRefusal[] {
  const prefix = projectNamePrefix(project);
  if (!isConfinableProjectName(project) || !isProjectUnitName(project, `${prefix}a.service`)) {
    const message = `a project named ${project} cannot be sandboxed: choose a name that neither systemd nor muster uses, with single dashes between its words`;
    return [confinementUnitRefusal(name, 'confined-name', message)];
  }
  if (isProjectUnitName(project, name)) return [];
  if (name === projectServiceName(project) && reservedNameProblem(name) === null) return [];
  const message = `the names of a sandboxed project begin with ${prefix}, and have only a-z, 0-9, and "-" or "." inside, also in the instance: rename the unit`;
  return [confinementUnitRefusal(name, 'confined-name', message)];
}

function missingAmounts(name: string, file: UnitFile): ConfinementRefusal[] {
  return Object.entries({ MemoryMax: '256M', CPUQuota: '50%' })
    .filter(([option]) => lastOption(file, 'Service', option) === null)
    .map(([option, example]) => {
      const message = `a service of a sandboxed project needs ${option}= for the quota: add a line such as ${option}=${example} to [Service]`;
      return confinementUnitRefusal(name, 'confined-amount', message);
    });
}

/**
 * Verifies a stored confined text without the project's limits record. The text passes only if
 * confining it again gives the same bytes. An unmarked text is refused, so call `readConfinedMark` first.
 */
export function verifyConfinedText(name: string, text: string): readonly ConfinementRefusal[] {
  const mark = readConfinedMark(text);
  if (mark !== null && mark.version > confinementVersion) {
    const message = `its sandbox has version ${mark.version}, and this musterd knows ${confinementVersion}: upgrade muster on this machine`;
    return [confinementUnitRefusal(name, 'confined-mark', message)];
  }
  if (mark?.version === confinementVersion) {
    const limits = readSandboxLimits(mark.project, tryParseUnitFile(text) ?? { options: [] });
    const again = confineUnit(name, text, { ...limits, hosts: null }, null);
    if (again.text === null || again.text === text) return again.refusals;
  }
  const message = 'its sandbox or its mark is not as muster writes it: apply the project again';
  return [confinementUnitRefusal(name, 'confined-mark', message)];
}
