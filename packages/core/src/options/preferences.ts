import { compileGlob, escapeGlob } from '../text/glob.ts';
import { hasAutoPort } from '../unit-file/auto-port.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { parseUnitName, templateOf } from '../unit-file/unit-name.ts';
import { readMetadataConditions } from './metadata.ts';
import { isValidMetadataKey } from './metadata-expression.ts';
import type { MetadataConditions, MetadataCondition } from './metadata-expression.ts';
import {
  fleetSection,
  fleetOptionValues,
  lastFleetValue,
  readUnitListOption,
  unique,
} from './option-values.ts';

/**
 * Preferences for choosing between machines that can take a unit. They never keep a unit from
 * running. The scheduler counts how many of them each machine does not meet.
 */
export interface Preferences {
  /** Metadata that the machine should have. */
  readonly prefer: readonly MetadataCondition[];
  /** Metadata that the machine should not have. */
  readonly avoid: readonly MetadataCondition[];
  /** Globs of units that should not be on the machine. Each matching unit there counts. */
  readonly avoidUnits: readonly string[];
  readonly spread: SpreadPreference | null;
}

/** Spreads units evenly over the values of a metadata key, for example over zones. */
export interface SpreadPreference {
  readonly key: string;
  /** Globs of the units to count. If there are none: all instances of the unit's template. */
  readonly units: readonly string[];
}

export const preferenceOptionNames = [
  'PreferMetadata',
  'AvoidMetadata',
  'AvoidUnits',
  'Spread',
  'SpreadUnits',
] as const;

interface ParsedPreferences extends UnitFileFindings {
  /** Null if the unit has no preferences, or if they have no effect. */
  readonly preferences: Preferences | null;
}

/** Parses the placement preferences. `isFixed` means that the unit has no choice of machine. */
export function readPreferences(file: UnitFile, name: string, isFixed: boolean): ParsedPreferences {
  const given = preferenceOptionNames.filter((option) =>
    file.options.some((o) => o.name === option && o.section === fleetSection),
  );
  const implied = impliedAvoidance(file, name);
  if (given.length + implied.length === 0) return { preferences: null, problems: [], warnings: [] };
  const conditionsOf = (option: string) =>
    readMetadataConditions(option, fleetOptionValues(file, name, option));
  const prefer = conditionsOf('PreferMetadata');
  const avoid = conditionsOf('AvoidMetadata');
  const avoidUnits = readUnitListOption(file, name, fleetSection, ['AvoidUnits']);
  const spreadUnits = readUnitListOption(file, name, fleetSection, ['SpreadUnits']);
  const key = lastFleetValue(file, name, 'Spread');
  const isKey = key !== null && isValidMetadataKey(key);
  const preferences: Preferences = {
    prefer: testsOf(prefer),
    avoid: testsOf(avoid),
    avoidUnits: unique([...avoidUnits, ...implied]),
    spread: isKey ? { key, units: spreadUnits } : null,
  };
  const problems = [
    ...prefer.problems,
    ...avoid.problems,
    ...(key === null || isKey ? [] : [`Spread=${key} is not the name of a metadata key`]),
    ...tooManyPatterns({ AvoidUnits: avoidUnits, SpreadUnits: spreadUnits }),
  ];
  const warnings = isFixed
    ? given.map((option) => `${option} has no effect with Global= or MachineID=`)
    : [
        ...prefer.warnings,
        ...avoid.warnings,
        ...malformedPatternWarnings([...avoidUnits, ...spreadUnits]),
        ...spreadWarnings(name, key, spreadUnits),
      ];
  const isIdle = isFixed || isEmpty(preferences);
  return { preferences: isIdle ? null : preferences, problems, warnings };
}

/** Instances with `Ports=auto` prefer separate machines, as a fixed port would force them to. */
function impliedAvoidance(file: UnitFile, name: string): string[] {
  if (!name.includes('@') || !hasAutoPort(file)) return [];
  return [`${escapeGlob(parseUnitName(name).prefix)}@*.service`];
}

/**
 * Several plain values of one key are one preference: `disk=ssd` and `disk=nvme` are equally good.
 */
function testsOf(read: MetadataConditions): MetadataCondition[] {
  const pairs = [...read.metadata].map(([key, values]) => ({ type: 'in' as const, key, values }));
  return [...pairs, ...read.metadataTests];
}

function isEmpty({ prefer, avoid, avoidUnits, spread }: Preferences): boolean {
  return prefer.length + avoid.length + avoidUnits.length === 0 && spread === null;
}

/** The lists are limited, because the scheduler matches each pattern against many unit names. */
export const maxPatterns = 16;

function tooManyPatterns(lists: Readonly<Record<string, readonly string[]>>): string[] {
  return Object.entries(lists)
    .filter(([, patterns]) => patterns.length > maxPatterns)
    .map(
      ([option, { length }]) => `${option} names ${length} patterns; the maximum is ${maxPatterns}`,
    );
}

export function malformedPatternWarnings(patterns: readonly string[]): string[] {
  return [...new Set(patterns)]
    .filter((pattern) => compileGlob(pattern).isMalformed)
    .map((pattern) => `the pattern ${JSON.stringify(pattern)} is malformed and never matches`);
}

function spreadWarnings(name: string, key: string | null, units: readonly string[]): string[] {
  if (key === null) {
    return units.length === 0 ? [] : ['SpreadUnits has no effect without Spread=KEY'];
  }
  const isAlone = templateOf(name) === null && !parseUnitName(name).isTemplate;
  if (!isAlone || units.length > 0) return [];
  return [
    `Spread=${key} has no effect: ${name} is not an instance of a template, and SpreadUnits names no other units`,
  ];
}
