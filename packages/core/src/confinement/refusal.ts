import { firstWordOnly, mayHoldSecret } from '../text/hide-credentials.ts';
import { escapeControls } from '../text/printable.ts';
import type { UnitOption } from '../unit-file/parser.ts';

/** The error codes of the confinement rules, as listed in docs/reference/sandbox.md. */
export const confinementErrorCodes = [
  'confined-name',
  'confined-type',
  'confined-syntax',
  'confined-option',
  'confined-value',
  'confined-sandbox',
  'confined-command',
  'confined-dependency',
  'confined-directory',
  'confined-credential',
  'confined-amount',
  'confined-port',
  'confined-host',
  'confined-files',
  'confined-mark',
] as const;

export interface ConfinementRefusal {
  readonly code: (typeof confinementErrorCodes)[number];
  readonly unit: string;
  /** The line number, from 1. Null if the refusal is about the unit's name or a missing line. */
  readonly line: number | null;
  /** The refused line as it is written, by which a client finds it among the drop-ins. */
  readonly option: UnitOption | null;
  /** One sentence with the rule and a remedy. It begins with the option, if there is one. */
  readonly message: string;
}

/** A violated rule: its code, and a phrase that follows the offending line in the message. */
export type ConfinementViolation = readonly [code: ConfinementRefusal['code'], phrase: string];

export function confinementLineRefusal(
  unit: string,
  { line, ...option }: UnitOption & { readonly line: number },
  [code, phrase]: ConfinementViolation,
): ConfinementRefusal {
  const value = mayHoldSecret(option.name) ? firstWordOnly(option.value) : option.value;
  const written = `${option.name}=${value.replaceAll('\\\n', ' ')}`;
  const shown = written.length > 200 ? `${written.slice(0, 197)}...` : written;
  return { code, unit, line, option, message: escapeControls(`${shown} ${phrase}`) };
}

export function confinementUnitRefusal(
  unit: string,
  code: ConfinementRefusal['code'],
  message: string,
): ConfinementRefusal {
  return { code, unit, line: null, option: null, message: escapeControls(message) };
}
