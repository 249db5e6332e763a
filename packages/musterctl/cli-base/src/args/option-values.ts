import { InvalidArgumentError } from 'commander';
import { projectNamePattern } from '@muster/core/model/project';
import { parseTimeSpan } from '@muster/core/text/time-span';

/** @throws {InvalidArgumentError} */
export function parseCount(text: string): number {
  if (/^\d{1,6}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number, 0 or more.');
}

/** Parses a time limit such as `90`, `30s` or `5m` into seconds. @throws {InvalidArgumentError} */
export function parseSeconds(text: string): number {
  const seconds = (parseTimeSpan(text) ?? 0) / 1000;
  if (seconds > 0 && seconds < 1_000_000) return seconds;
  throw new InvalidArgumentError('It must be a time such as 30s or 5m, 11 days at most.');
}

export function parseProjectName(text: string): string {
  if (projectNamePattern.test(text)) return text;
  throw new InvalidArgumentError('It must be 1 to 63 of the characters a-z, 0-9 and -.');
}

/** Collects the values of an option that can be repeated. */
export function collectRepeatedOption(
  value: string,
  before: readonly string[] = [],
): readonly string[] {
  return [...before, value];
}
