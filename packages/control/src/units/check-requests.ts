import { withCanonicalSpelling } from '@muster/core/options/spelling';
import { UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import {
  hashUnitFile,
  parseUnitFileOrError,
  serializeUnitFile,
} from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { OptionSizeLimiter } from '@muster/core/unit-file/size-limits';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import type { UnitWriteRequest } from '@muster/protocol/bodies';
import { assertNoUnitRefusals, RequestError, unitRefusal } from '../common/errors.ts';
import type { UnitRefusal } from '../common/errors.ts';
import { checkUnitFileLeniently } from '../files/check-texts.ts';
import type { CheckedUnitRequest, ParsedUnitFileContent } from './decide-unit-write.ts';

interface Parsed {
  readonly content: ParsedUnitFileContent;
  readonly file: UnitFile;
}

/** The result of checking a unit file for a unit with a certain name. */
export interface UnitFileCheckResult {
  /** The unit file must not be stored if there are any. */
  readonly problems: readonly UnitRefusal[];
  readonly warnings: readonly string[];
  /** The errors for which systemd would refuse the file. See `UnitFileCheck`. */
  readonly systemdRefusals: readonly string[];
  readonly isGlobal: boolean;
}

/**
 * Parses and checks unit files. Results are cached, because many instances have the same text. A
 * reader is made for each request, and throws an {@link RequestError} 413 if that has too many options.
 */
export class CachingUnitFileParser {
  readonly #parsed = new Map<string, Parsed | UnitFileSyntaxError>();
  /** The cached results, by text and then by unit name or the key from `likenessOf`. */
  readonly #checked = new Map<string, Map<string, UnitFileCheckResult>>();
  readonly #ofFiles = new OptionSizeLimiter('files');
  readonly #ofUnits = new OptionSizeLimiter('units');

  read(text: string): Parsed | UnitFileSyntaxError {
    return this.#parsed.getOrInsertComputed(text, () => {
      const parsed = parse(text);
      count(this.#ofFiles, parsed);
      return parsed;
    });
  }

  check(name: string, text: string): UnitFileCheckResult {
    const byName = this.#checked.getOrInsertComputed(text, () => new Map());
    const known = byName.get(name);
    if (known !== undefined) return known;
    const parsed = this.read(text);
    count(this.#ofUnits, parsed);
    const likeness = likenessOf(name, parsed);
    const checked = byName.get(likeness) ?? checkContent(name, parsed);
    // Messages can name the unit, so only a clean result is shared with other units.
    if (checked.problems.length + checked.warnings.length === 0) byName.set(likeness, checked);
    byName.set(name, checked);
    return checked;
  }
}

function count(total: OptionSizeLimiter, parsed: Parsed | UnitFileSyntaxError): void {
  const excess = parsed instanceof UnitFileSyntaxError ? null : total.add(parsed.file.options);
  if (excess !== null) throw new RequestError('too-large', excess);
}

const plainUnitOptions = new Set(['Description', 'Documentation', 'After', 'Before', 'Wants']);

/** Returns a cache key shared by all names that cannot affect the check, or else the name. */
function likenessOf(name: string, parsed: Parsed | UnitFileSyntaxError): string {
  if (parsed instanceof UnitFileSyntaxError) return name;
  const { type, isTemplate } = parseUnitName(name);
  const isPlain = parsed.file.options.every(
    ({ section, name: option, value }) =>
      !value.includes('%') &&
      (section === 'Service' || (section === 'Unit' && plainUnitOptions.has(option))),
  );
  if (!isPlain || isTemplate || type !== 'service') return name;
  return name.includes('@') ? 'any instance' : 'any service';
}

function parse(text: string): Parsed | UnitFileSyntaxError {
  const written = parseUnitFileOrError(text);
  if (written instanceof UnitFileSyntaxError) return written;
  const file = { options: withCanonicalSpelling(written.options) };
  return { file, content: { hash: hashUnitFile(file), text: serializeUnitFile(file) } };
}

/**
 * Checks requests as far as that is possible without data from etcd, and keeps their order.
 * @throws {UnitsRefusedError}
 */
export function precheckUnitRequests(
  requests: readonly UnitWriteRequest[],
  reader: CachingUnitFileParser,
): readonly CheckedUnitRequest[] {
  const checked: CheckedUnitRequest[] = [];
  const problems: UnitRefusal[] = [];
  for (const request of requests) {
    const { name, file, desiredState, restart, startFailed, stop, replace, rolling } = request;
    const parsed = file === undefined ? null : reader.read(file);
    if (parsed instanceof UnitFileSyntaxError) {
      problems.push(syntaxProblem(name, parsed));
      continue;
    }
    checked.push({
      name,
      template: templateOf(name),
      isTemplate: parseUnitName(name).isTemplate,
      content: parsed?.content ?? null,
      desiredState: desiredState ?? null,
      restart: typeof restart === 'object' ? restart.machines : (restart ?? false),
      startFailed: startFailed ?? false,
      stop: stop ?? false,
      replace: replace ?? false,
      rolling: rolling ?? false,
      ...(request.force === true && { force: true }),
    });
  }
  assertNoUnitRefusals(problems);
  return checked;
}

function checkContent(name: string, parsed: Parsed | UnitFileSyntaxError): UnitFileCheckResult {
  if (parsed instanceof UnitFileSyntaxError) {
    const problems = [syntaxProblem(name, parsed)];
    return { problems, warnings: [], systemdRefusals: [], isGlobal: false };
  }
  const { file, content } = parsed;
  const { problems, ...rest } = checkUnitFileLeniently(file, name);
  return {
    problems: problems.map((problem) => unitRefusal(name, 'unit-file', problem)),
    ...rest,
    isGlobal: unitFactsOf(name, content.text).isGlobal,
  };
}

function syntaxProblem(name: string, { line, reason }: UnitFileSyntaxError): UnitRefusal {
  return unitRefusal(name, 'unit-file-syntax', reason, line);
}
