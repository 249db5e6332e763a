import type { Metadata } from '../model/machine.ts';

/** A condition for one key of a machine's metadata, as in `MachineMetadata=cpus>=8`. */
export type MetadataCondition =
  | { readonly type: 'in' | 'not-in'; readonly key: string; readonly values: readonly string[] }
  | { readonly type: 'present' | 'absent'; readonly key: string }
  | { readonly type: Comparison; readonly key: string; readonly limit: number };

const comparisons = {
  '<': (value: number, limit: number) => value < limit,
  '<=': (value: number, limit: number) => value <= limit,
  '>': (value: number, limit: number) => value > limit,
  '>=': (value: number, limit: number) => value >= limit,
};

type Comparison = keyof typeof comparisons;

/** The syntax of a metadata key. */
const keyForm = '[A-Za-z0-9_.-]+';
const listForm = new RegExp(`^(${keyForm})\\s+(not\\s+)?in\\s*\\(([^()]*)\\)$`);
const operatorForm = new RegExp(`^(${keyForm})\\s*(!=|<=|>=|<|>)\\s*(.+)$`);
const presenceForm = new RegExp(`^(!?)(${keyForm})$`);
const numberForm = /^[+-]?\d+(?:\.\d+)?$/;

/** Parses `key!=value`, `key<8`, `key<=8`, `key>8` and `key>=8`, or returns null. */
export function parseMetadataComparison(text: string): MetadataCondition | null {
  const [, key = '', operator = '', operand = ''] = operatorForm.exec(text) ?? [];
  if (operand === '' || /["=]/.test(operand)) return null;
  if (operator === '!=') return { type: 'not-in', key, values: [operand] };
  if (!isComparison(operator) || !numberForm.test(operand)) return null;
  return { type: operator, key, limit: Number(operand) };
}

/** Parses `key in (a, b)` and `key not in (a, b)`, or returns null. */
export function parseMetadataMembership(text: string): MetadataCondition | null {
  const [, key = '', not, list = ''] = listForm.exec(text) ?? [];
  const values = list.split(',').map((value) => value.trim());
  if (key === '' || values.some((value) => value === '' || value.includes('"'))) return null;
  return { type: not === undefined ? 'in' : 'not-in', key, values: [...new Set(values)] };
}

/** Parses `key` and `!key`, or returns null. */
export function parseMetadataPresence(text: string): MetadataCondition | null {
  const [, not, key = ''] = presenceForm.exec(text) ?? [];
  if (key === '') return null;
  return { type: not === '!' ? 'absent' : 'present', key };
}

export function isValidMetadataKey(key: string): boolean {
  return new RegExp(`^${keyForm}$`).test(key);
}

function isComparison(operator: string): operator is Comparison {
  return Object.hasOwn(comparisons, operator);
}

/**
 * Returns whether the metadata meets the condition. A missing key meets only `!=`, `not in` and
 * `!key`.
 */
export function meetsMetadataTest(test: MetadataCondition, metadata: Metadata): boolean {
  const value = metadataValue(metadata, test.key);
  if ('limit' in test)
    return numberForm.test(value ?? '') && comparisons[test.type](Number(value), test.limit);
  switch (test.type) {
    case 'in':
      return value !== undefined && test.values.includes(value);
    case 'not-in':
      return value === undefined || !test.values.includes(value);
    case 'present':
      return value !== undefined;
    case 'absent':
      return value === undefined;
  }
}

/** Returns the condition as it is written in a unit file. */
export function formatMetadataTest(test: MetadataCondition): string {
  const { key } = test;
  if ('limit' in test) return `${key}${test.type}${test.limit}`;
  switch (test.type) {
    case 'in':
      if (test.values.length === 1) return `${key}=${test.values[0]}`;
      return `${key} in (${test.values.join(', ')})`;
    case 'not-in':
      if (test.values.length === 1) return `${key}!=${test.values[0]}`;
      return `${key} not in (${test.values.join(', ')})`;
    case 'present':
      return key;
    case 'absent':
      return `!${key}`;
  }
}

/** All conditions of `MachineMetadata=`. A machine has to meet each of them. */
export interface MetadataConditions {
  /** The allowed values of each key, from plain `key=value` conditions. */
  readonly metadata: ReadonlyMap<string, readonly string[]>;
  /** Conditions with an operator. */
  readonly metadataTests: readonly MetadataCondition[];
}

/**
 * Returns the first condition that the metadata does not meet, as a phrase. Null if it meets all.
 */
export function metadataMismatch(
  { metadata: conditions, metadataTests }: MetadataConditions,
  metadata: Metadata,
  requester = 'MachineMetadata',
): string | null {
  for (const [key, allowed] of conditions) {
    const value = metadataValue(metadata, key);
    if (value === undefined || !allowed.includes(value)) {
      const wanted = allowed.map((v) => `${key}=${v}`).join(' or ');
      return `${requester} wants ${wanted}, the machine has ${present(key, value)}`;
    }
  }
  const missed = metadataTests.find((test) => !meetsMetadataTest(test, metadata));
  if (missed === undefined) return null;
  const value = metadataValue(metadata, missed.key);
  const isOdd = isComparison(missed.type) && value !== undefined && !numberForm.test(value);
  const has = `${present(missed.key, value)}${isOdd ? ', which is not a number' : ''}`;
  return `${requester} wants ${formatMetadataTest(missed)}, the machine has ${has}`;
}

/** Returns the value of a metadata key, ignoring inherited properties such as `constructor`. */
export function metadataValue(metadata: Metadata, key: string): string | undefined {
  return Object.hasOwn(metadata, key) ? metadata[key] : undefined;
}

function present(key: string, value: string | undefined): string {
  return value === undefined ? `no ${key}` : `${key}=${value}`;
}
