import type { ApiError } from '@muster/client';
import {
  decodeText,
  optionsWithLineNumbers,
  tryParseUnitFile,
  serializeUnitFile,
} from '@muster/core';
import { behaviourByProgram } from '../args/program-behaviour.ts';
import type { ProgramName } from '../args/program-name.ts';
import { readLimited } from '../args/read-file.ts';
import { locationOfMergedLine } from '../directory/merge-options.ts';
import { instanceNeededHint } from './template-hint.ts';
import type { UnitSource } from './unit-sources.ts';
import { findLineOfMessage } from './verify-unit.ts';

type Problem = ApiError['units'][number];

/** The messages about units that the API refused, and whether the other units can still be sent. */
interface SubmitRefusal {
  readonly lines: readonly string[];
  /** The units to resend without their file, keeping the stored one. Null means do not retry. */
  readonly kept: ReadonlySet<string> | null;
}

/** @param sources - the units of the refused request */
export function describeRefusal(
  problems: readonly Problem[],
  sources: readonly UnitSource[],
  { programName, verb }: { readonly programName: ProgramName; readonly verb: 'load' | 'start' },
): SubmitRefusal {
  const byName = new Map(sources.map((source) => [source.name, source]));
  const others = problems.filter(({ code }) => code !== 'other-content');
  if (behaviourByProgram[programName].keepsOtherContent && others.length === 0) {
    return {
      lines: problems.map((problem) => differenceText(problem, byName.get(problem.name))),
      kept: new Set(problems.map(({ name }) => name)),
    };
  }
  const text = programName === 'fleetctl' ? fleetText : problemText;
  const reported = programName === 'fleetctl' ? others : problems;
  const lines = reported.map((problem) => {
    const source = byName.get(problem.name);
    const description = text(problem, source);
    if (problem.code !== 'template') return description;
    const hint = instanceNeededHint(`${programName} ${verb}`, source?.path ?? problem.name);
    if (programName === 'fleetctl') return `${description}: ${hint}`;
    return verb === 'load'
      ? `${hint}; the template itself can be loaded when it has Global=true in [X-Fleet]`
      : hint;
  });
  // Deduplicate, because each instance reports the errors of its template.
  return { lines: [...new Set(lines)], kept: null };
}

function problemText(problem: Problem, source: UnitSource | undefined): string {
  const { code, message, reason } = problem;
  const hint = code === 'other-content' ? '; add --replace to overwrite it' : '';
  return isAboutFile(problem) ? `${placeOf(problem, source)}: ${reason}` : `${message}${hint}`;
}

/** Formats a position such as `units/web.service:12`. */
function placeOf({ name, line, reason }: Problem, source: UnitSource | undefined): string {
  const { merged, path = null } = source ?? {};
  const text = merged === undefined ? path && textIfValid(path) : serializeUnitFile(merged);
  const at = line ?? findLineOfMessage(reason, [...optionsWithLineNumbers(text ?? '')]);
  const place =
    merged === undefined ? { path: path ?? name, line: at } : locationOfMergedLine(merged, at);
  return place.line === null ? place.path : `${place.path}:${place.line}`;
}

/** Rereads a file to find an error's line. Returns null if it has become unreadable or invalid. */
function textIfValid(path: string): string | null {
  try {
    const text = decodeText(readLimited(path));
    return tryParseUnitFile(text) && text;
  } catch {
    return null;
  }
}

function isAboutFile({ code }: Problem): boolean {
  return code === 'unit-file' || code === 'unit-file-syntax';
}

function differenceText({ name }: Problem, source: UnitSource | undefined): string {
  const what = source?.template === null ? 'unit file' : 'template unit file';
  return `WARNING: Unit ${name} in registry differs from local ${what} ${source?.path ?? name}. Add --replace to override.`;
}

function fleetText(problem: Problem, source: UnitSource | undefined): string {
  const { name, code, message, reason } = problem;
  const prefix = 'Error creating units: ';
  if (isAboutFile(problem)) {
    return `${prefix}failed getting Unit(${name}) from file: ${placeOf(problem, source)}: ${reason}`;
  }
  if (code !== 'not-found') return `${prefix}failed creating unit ${name}: ${message}`;
  const template = source?.template ?? null;
  return template === null
    ? `${prefix}unable to find Unit(${name}) in Registry or on filesystem`
    : `${prefix}failed getting Unit(${name}) from template: unable to find template Unit(${template.name}) in Registry or on filesystem`;
}
