import { checkBackupOptions } from '../options/backup.ts';
import { diskMaxProblems } from '../options/disk-max.ts';
import { generatedSecretProblems } from '../options/generated-secrets.ts';
import { missingDnsNameWarnings } from '../options/network-name.ts';
import { fleetSection, isMisspeltFleetSection } from '../options/option-values.ts';
import { parseRequirements } from '../options/requirements.ts';
import {
  isOneshot,
  remainsAfterExit,
  oneShotTimerOptions,
  repeatingTimerOptions,
} from '../options/service-type.ts';
import { quadletSections } from '../quadlet/file-names.ts';
import { declaredQuadletTypes } from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { readInstallSection } from '../unit-file/install-section.ts';
import { overriddenOptionWarnings } from '../unit-file/manual-jobs.ts';
import { credentialWarnings } from '../unit-file/named-credentials.ts';
import {
  lastOption,
  whyOptionIsNotSerializable,
  optionValues,
  serializeUnitFile,
} from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { maxUnitFileBytes } from '../unit-file/size-limits.ts';
import { parseUnitName, sectionOfType } from '../unit-file/unit-name.ts';
import { checkFilesOption } from './check-files.ts';
import { checkQuadlet } from './check-quadlet.ts';

interface UnitFileCheck extends UnitFileFindings {
  /** The warnings that say that systemd will not load the file. In a project they are errors. */
  readonly systemdRefusals: readonly string[];
}

/** Checks a unit file as far as that is possible without a cluster or a machine. */
export function checkUnitFile(file: UnitFile, name: string): UnitFileCheck {
  const { problems, warnings, requirements } = parseRequirements(file, name);
  const quadlet = checkQuadlet(file, name, requirements);
  const files = checkFilesOption(file, name);
  const backup = checkBackupOptions(file, name, requirements.isSticky);
  const install = readInstallSection(file, name, null);
  const systemdRefusals = requirements.needsQuadlet ? [] : missingSettings(file, name);
  return {
    // Problems that fleet also reported come first, in fleet's wording.
    problems: [
      ...file.options.map(whyOptionIsNotSerializable).filter((problem) => problem !== null),
      ...problems,
      ...contentProblems(file, name),
      ...install.problems,
      ...quadlet.problems,
      ...files.problems,
      ...backup.problems,
      ...diskMaxProblems(file, name),
      ...generatedSecretProblems(file, name, requirements.resources),
    ],
    warnings: [
      ...warnings,
      ...install.warnings,
      ...misreadText(file),
      ...overriddenOptionWarnings(file),
      // The clients of a route need no name in .muster.
      ...(requirements.routes ? [] : missingDnsNameWarnings(name, requirements.resources)),
      ...credentialWarnings(file, name),
      ...files.warnings,
      ...backup.warnings,
      ...foreignSections(file, name),
      ...(requirements.needsQuadlet ? quadlet.warnings : systemdRefusals),
    ],
    systemdRefusals,
  };
}

function contentProblems(file: UnitFile, name: string): string[] {
  const { type } = parseUnitName(name);
  const problems: string[] = [];
  if (file.options.length === 0) problems.push('the unit file contains no options');
  if (typesWithoutFiles.has(type)) problems.push(`systemd has no unit files of type "${type}"`);
  if (type === 'device') {
    problems.push('a .device unit cannot be started: systemd creates it when the device appears');
  }
  const bytes = Buffer.byteLength(serializeUnitFile(file));
  if (bytes > maxUnitFileBytes) {
    problems.push(`the unit file has ${bytes} bytes; the maximum is ${maxUnitFileBytes}`);
  }
  return problems;
}

const typesWithoutFiles: ReadonlySet<string> = new Set(['busname', 'scope', 'snapshot']);

function foreignSections(file: UnitFile, name: string): string[] {
  const { type } = parseUnitName(name);
  const own = sectionOfType(type);
  const ofPodman = declaredQuadletTypes(file).flatMap((each) => [quadletSections[each], 'Quadlet']);
  const foreign = [...new Set(file.options.map((option) => option.section))]
    .filter((section) => section !== 'Unit' && section !== 'Install' && section !== own)
    .filter((section) => !ofPodman.includes(section))
    .filter((section) => !section.startsWith('X-') && !isMisspeltFleetSection(section));
  return firstFewSentences(
    foreign,
    (section) => `systemd ignores section [${section}] in a .${type} unit`,
  );
}

/**
 * Finds files that systemd refuses to load. These are only warnings, because a drop-in on the
 * machine may add what is missing.
 */
function missingSettings(file: UnitFile, name: string): string[] {
  const { type } = parseUnitName(name);
  const lacks = (options: readonly string[]): boolean =>
    options.every((option) => lastOption(file, sectionOfType(type) ?? '', option) === null);
  if (type === 'socket' && lacks(listenOptions))
    return ['systemd refuses a socket without a Listen… option'];
  if (type === 'timer' && lacks([...oneShotTimerOptions, ...repeatingTimerOptions]))
    return ['systemd refuses a timer without an On… option'];
  if (type === 'path' && lacks(pathOptions))
    return ['systemd refuses a path unit that watches no path'];
  return type === 'service' ? missingCommand(file) : [];
}

const listenOptions = [
  'ListenStream',
  'ListenDatagram',
  'ListenSequentialPacket',
  'ListenFIFO',
  'ListenSpecial',
  'ListenNetlink',
  'ListenMessageQueue',
  'ListenUSBFunction',
];

const pathOptions = [
  'PathExists',
  'PathExistsGlob',
  'PathChanged',
  'PathModified',
  'DirectoryNotEmpty',
];

/**
 * systemd accepts a service without ExecStart= only as a oneshot, and only with an ExecStop= that
 * runs later or with SuccessAction=.
 */
function missingCommand(file: UnitFile): string[] {
  if (optionValues(file, 'Service', 'ExecStart').length > 0) return [];
  const stops = remainsAfterExit(file) && lastOption(file, 'Service', 'ExecStop') !== null;
  const acts = lastOption(file, 'Unit', 'SuccessAction') !== null;
  return isOneshot(file) && (stops || acts) ? [] : ['systemd refuses a service without ExecStart='];
}

/** Warns of text that looks right but is read differently: invisible characters and comments. */
function misreadText(file: UnitFile): string[] {
  const suspects = file.options.filter(({ name }) => !texts.has(name));
  return [
    ...firstFewSentences(
      suspects.filter(({ value }) => invisible.test(value)),
      ({ section, name, value }) =>
        `${name} in [${section}] contains the invisible character ${codeOf(value)}, which is not a space`,
    ),
    ...firstFewSentences(
      suspects.filter(hasComment),
      ({ section, name }) =>
        `${name} in [${section}] contains a "#", which begins no comment here: put comments on a line of their own`,
    ),
  ];
}

/** The free-text options, in which any character is fine. */
const texts: ReadonlySet<string> = new Set(['Description', 'Documentation']);

/**
 * No-break and zero-width spaces. They get into files with text that was copied from a web page.
 */
const invisible = /[\u00A0\u2007\u200B\u202F\u2060\uFEFF]/;

function codeOf(value: string): string {
  const code = (invisible.exec(value)?.[0] ?? '').charCodeAt(0);
  return `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
}

/** These options hold the content of a file, which may have comments. */
const contentOption = /^(?:SetCredential|StandardInputText)$/;

/** Returns whether the value contains a comment. In a command, `#fff` may be an argument. */
function hasComment({ section, name, value }: UnitOption): boolean {
  const isOfOtherProgram = section.startsWith('X-') && section !== fleetSection;
  if (!value.includes('#') || isOfOtherProgram || contentOption.test(name)) return false;
  const mayBeCommand = section === fleetSection || /^Exec|(?:Cmd|Args)$/.test(name);
  return (mayBeCommand ? /\s#(?:\s|$)/ : /\s#/).test(value.replace(/"[^"]*"|'[^']*'/g, '""'));
}
