import { existsSync } from 'node:fs';
import path from 'node:path';
import { withCanonicalSpelling } from '@muster/core/options/spelling';
import { quadletTypeOf } from '@muster/core/quadlet/file-names';
import { embeddedQuadletOptions, mayBeQuadlet } from '@muster/core/quadlet/stored-text';
import { TextEncodingError, tryOrNull, UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { decodeText } from '@muster/core/text/decode-text';
import {
  optionsWithLineNumbers,
  parseUnitFileOrError,
  serializeUnitFile,
} from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { quadletPlaceholderOptions } from '@muster/project-files/directory/quadlet-files';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { readFileWithLimit } from '@muster/project-files/disk/read-file';
import { UsageError } from '@muster/cli-base/args/errors';

/**
 * Returns the text of a unit file. The files that a Quadlet file names are appended, so that its
 * own lines keep their numbers.
 * @throws {UsageError} if the file is not readable text; its cause may be a TextEncodingError
 */
export function readUnitFile(file: string): string {
  const text = respell(readText(file));
  if (quadletTypeOf(file) === null && !mayBeQuadlet(text)) return text;
  const own = parseUnitFileOrError(text);
  // A syntax error is reported later, when the text is validated.
  if (own instanceof UnitFileSyntaxError) return text;
  const options = [
    ...quadletPlaceholderOptions(file, text, own.options),
    ...embeddedQuadletOptions(own, (name) => readNamed(path.join(path.dirname(file), name))),
  ];
  return `${text}\n\n${serializeUnitFile({ options })}`;
}

/** Applies `withCanonicalSpelling` to a text. All lines keep their numbers. */
function respell(text: string): string {
  // A syntax error is reported later, when the text is validated.
  const written = tryOrNull(() => [...optionsWithLineNumbers(text)]) ?? [];
  const changed = withCanonicalSpelling(written).filter((option, i) => option !== written[i]);
  if (changed.length === 0) return text;
  const lines = text.split('\n');
  for (const { name, value, line } of changed) {
    let at = line - 1;
    for (const part of `${name}=${value}`.split('\n')) {
      while (/^[ \t]*[#;]/.test(lines[at] ?? '')) at += 1;
      lines[at++] = part;
    }
  }
  return lines.join('\n');
}

function readNamed(file: string): UnitFile | undefined {
  if (!existsSync(file)) return undefined;
  const text = readText(file);
  const parsed = parseUnitFileOrError(text);
  if (parsed instanceof UnitFileSyntaxError) {
    throw new UsageError(`${file}:${parsed.line}: ${parsed.reason}`);
  }
  const options = [...parsed.options, ...quadletPlaceholderOptions(file, text, parsed.options)];
  if (options.length === 0) throw new UsageError(`${file} is empty: it needs at least its section`);
  return { options };
}

function readText(file: string): string {
  try {
    return decodeText(readFileWithLimit(file));
  } catch (cause) {
    const message =
      cause instanceof TextEncodingError
        ? `${file}:${cause.line}: ${cause.reason}`
        : `cannot read ${file}: ${describeFsError(cause).text}`;
    throw new UsageError(message, { cause });
  }
}
