import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { tryOrNull } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { hashUnitFile, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { checkUnitName } from '@muster/core/unit-file/unit-name';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { machineDisplayName } from './accept-lines.ts';

export interface SavedUnitFile {
  readonly unit: string;
  readonly machine: string;
  readonly path: string;
  /** The musterctl verb that adopts the unit from this file in its current state. */
  readonly verb: 'start' | 'load';
}

interface SaveKeptFilesResult {
  readonly saved: readonly SavedUnitFile[];
  /** One sentence for each file or machine that has failed. */
  readonly problems: readonly string[];
}

/**
 * Writes the files of all kept units into a directory, without overwriting any. If machines
 * keep different files for one unit, each goes into a folder with the id of its machine.
 * @throws {CommandFailedError} if the directory cannot be created
 */
export async function saveKeptFiles(
  client: ApiClient,
  body: RestoreStatusBody,
  directory: string,
): Promise<SaveKeptFilesResult> {
  const copies = body.copies.flatMap(({ unit, machine, kept }) =>
    machine === null || kept === undefined ? [] : { unit, machine, ...kept },
  );
  if (copies.length > 0) makeDirectory(directory);
  const byUnit = Map.groupBy(copies, ({ unit }) => unit);
  const saved = new Map<string, SavedUnitFile>();
  const problems: string[] = [];
  for (const [machine, own] of Map.groupBy(copies, (copy) => copy.machine)) {
    const host = machineDisplayName(body, machine);
    const texts = await readTexts(client, machine);
    if (texts instanceof ApiError) {
      problems.push(`${host} does not give its files: ${escapeControls(texts.message)}`);
      continue;
    }
    for (const { unit, hash, desiredState } of own) {
      const text = texts.get(unit) ?? '';
      // Validate the unit name and machine id, as they are untrusted and become path components.
      if (checkUnitName(unit) !== null || !/^[\w-]+$/.test(machine) || !hasHash(text, hash)) {
        problems.push(
          `${host} does not have the file of ${escapeControls(unit)}: see "systemctl cat" there`,
        );
        continue;
      }
      const isAmbiguous = byUnit.get(unit)?.some((copy) => copy.hash !== hash) === true;
      const file = path.join(directory, isAmbiguous ? machine : '', unit);
      const problem = writeOnce(file, text);
      const verb = desiredState === 'launched' ? 'start' : 'load';
      if (problem === null) saved.set(file, { unit, machine, path: file, verb });
      else problems.push(problem);
    }
  }
  return { saved: [...saved.values()], problems: [...new Set(problems)] };
}

function makeDirectory(directory: string): void {
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw new CommandFailedError(`cannot create ${directory}: ${describeFsError(cause).text}`, {
      cause,
    });
  }
}

async function readTexts(
  client: ApiClient,
  machine: string,
): Promise<Map<string, string> | ApiError> {
  try {
    return new Map((await client.keptFiles(machine)).files.map(({ unit, text }) => [unit, text]));
  } catch (error) {
    if (error instanceof ApiError && error.status >= 500) return error;
    throw error;
  }
}

function hasHash(text: string, hash: string): boolean {
  const file = tryParseUnitFile(text);
  return file !== null && hashUnitFile(file) === hash;
}

/** Creates a file, or accepts an identical existing one. Returns an error message, or null. */
function writeOnce(file: string, text: string): string | null {
  try {
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, text, { flag: 'wx', mode: 0o600 });
    return null;
  } catch (error) {
    const { code, text: why } = describeFsError(error);
    if (code !== 'EEXIST') return `cannot write ${file}: ${why}`;
    const isSame = tryOrNull(() => readFileSync(file, 'utf8')) === text;
    return isSame ? null : `${file} exists with other content: move it away`;
  }
}
