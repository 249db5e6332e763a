import { InvalidArgumentError } from 'commander';
import { projectNamePattern } from '@muster/core';

/** @throws {InvalidArgumentError} */
export function parseCount(text: string): number {
  if (/^\d{1,6}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number, 0 or more.');
}

/** @throws {InvalidArgumentError} */
export function parseSeconds(text: string): number {
  const seconds = /^(\d{1,6}(?:\.\d+)?)s?$/.exec(text)?.[1];
  if (seconds !== undefined && Number(seconds) > 0) return Number(seconds);
  throw new InvalidArgumentError('It must be a number of seconds.');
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
