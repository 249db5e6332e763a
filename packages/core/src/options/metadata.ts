import { firstFewSentences } from '../text/first-few.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import {
  isValidMetadataKey,
  parseMetadataComparison,
  parseMetadataMembership,
  parseMetadataPresence,
} from './metadata-expression.ts';
import type { MetadataConditions, MetadataCondition } from './metadata-expression.ts';
import { splitWords } from './option-values.ts';

type Condition = { readonly key: string; readonly value: string } | MetadataCondition;

/**
 * Reads the values of `MachineMetadata=`, or of another option with the same syntax. Everything
 * that was a `key=value` for fleet still is one, even if the value contains spaces or parentheses.
 */
export function readMetadataConditions(
  option: string,
  values: readonly string[],
): MetadataConditions & UnitFileFindings {
  const allowed = new Map<string, Set<string>>();
  const metadataTests = new Map<string, MetadataCondition>();
  const malformed: string[] = [];
  const impossible: string[] = [];
  for (const { text, condition } of values.flatMap(readConditions)) {
    if (condition === null) malformed.push(text);
    else if ('type' in condition) metadataTests.set(JSON.stringify(condition), condition);
    else {
      if (!isValidMetadataKey(condition.key)) impossible.push(condition.key);
      const known = allowed.get(condition.key) ?? new Set<string>();
      allowed.set(condition.key, known.add(condition.value));
    }
  }
  return {
    metadata: new Map([...allowed].map(([key, of]) => [key, [...of]])),
    metadataTests: [...metadataTests.values()],
    problems: firstFewSentences(
      malformed,
      (value) => `${option}=${JSON.stringify(value)} is not of the form key=value`,
    ),
    warnings: firstFewSentences(
      impossible,
      (key) => `${option} asks for a key ${JSON.stringify(key)}, which no machine can have`,
    ),
  };
}

/**
 * Reads one value. It can contain spaces (`rack=second floor`), so it is split into words only if
 * it makes no sense as a whole.
 */
function readConditions(value: string): { text: string; condition: Condition | null }[] {
  const words = splitWords(value);
  const whole = readCondition(value) ?? parseMetadataPresence(value);
  if (whole !== null && !areConditions(words)) return [{ text: value, condition: whole }];
  // A bare word is not taken as a key here, because it is more likely a part of a value.
  const read = words.map((text) => ({ text, condition: readCondition(text) }));
  const isList = read.some(({ condition }) => condition !== null) && !/\sin\s*\(/.test(value);
  return isList ? read : [{ text: value, condition: null }];
}

/**
 * Whether each word is a condition, as in `zone=a cpus>4`. Read as a whole, that text would give
 * `zone` the value `a cpus>4`.
 */
function areConditions([first = '', ...more]: readonly string[]): boolean {
  return (
    readCondition(first) !== null &&
    more.some((word) => parseMetadataComparison(word) !== null) &&
    more.every((word) => readCondition(word) !== null)
  );
}

function readCondition(text: string): Condition | null {
  return parseMetadataComparison(text) ?? readPair(text) ?? parseMetadataMembership(text);
}

/** Parses `key=value`. Null unless there is exactly one `=`, no empty side and no quote. */
function readPair(text: string): { key: string; value: string } | null {
  const [key = '', value = '', ...more] = text.split('=');
  if (text.includes('"')) return null;
  return key === '' || value === '' || more.length > 0 || /\s/.test(key) ? null : { key, value };
}
