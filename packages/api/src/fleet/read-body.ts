import type { UnitOption } from '@muster/core/unit-file/parser';
import { undecodableBodyError } from './errors.ts';

/** The body of a PUT request. Its values are not checked yet. */
export interface FleetPutBody {
  /** The unit's name, or '' if absent. */
  readonly name: string;
  /** The options of the unit file. Empty if absent. */
  readonly options: readonly UnitOption[];
  /** Not validated yet, and '' if absent. */
  readonly desiredState: string;
}

/**
 * Reads the body of a PUT request like fleet: keys in any case, unknown keys are ignored, and null
 * means absent. Removes spaces around names and values, which systemd ignores, so that the hash
 * matches the stored text.
 */
export function parseFleetPutBody(json: unknown): FleetPutBody {
  const body = json === null ? {} : objectOf(json, 'the body');
  return {
    name: textOf(field(body, 'name'), 'name'),
    options: listOf(field(body, 'options'), 'options').map(readOption),
    desiredState: textOf(field(body, 'desiredState'), 'desiredState'),
  };
}

/** One operation of a PATCH request. Its values are not checked yet. `value` is '' when absent. */
export interface FleetMetadataPatchOp {
  readonly op: string;
  readonly path: string;
  readonly value: string;
}

/**
 * Reads the body of a PATCH request. A value is a string, as in fleet's documentation, or an object
 * such as `{"value":"x"}`, as in fleet's code.
 */
export function parseFleetMetadataOps(json: unknown): readonly FleetMetadataPatchOp[] {
  return listOf(json, 'the body').map((item, i) => {
    const at = `[${i}]`;
    const op = item === null ? {} : objectOf(item, at);
    return {
      op: textOf(field(op, 'op'), `${at}.op`),
      path: textOf(field(op, 'path'), `${at}.path`),
      value: readValue(field(op, 'value'), `${at}.value`),
    };
  });
}

function readValue(value: unknown, path: string): string {
  if (value === null || typeof value !== 'object') return textOf(value, path);
  return textOf(field(objectOf(value, path), 'value'), `${path}.value`);
}

function readOption(item: unknown, index: number): UnitOption {
  const at = `options[${index}]`;
  const option = objectOf(item, at);
  return {
    section: textOf(field(option, 'section'), `${at}.section`),
    name: trimmed(textOf(field(option, 'name'), `${at}.name`)),
    value: trimmed(textOf(field(option, 'value'), `${at}.value`)),
  };
}

function trimmed(text: string): string {
  return text.replace(/^[ \t]+/, '').replace(/[ \t]+$/, '');
}

/** Returns the value of the last key that equals `name` apart from upper and lower case. */
function field(object: object, name: string): unknown {
  const wanted = name.toLowerCase();
  return Object.entries(object).findLast(([key]) => key.toLowerCase() === wanted)?.[1];
}

function objectOf(value: unknown, path: string): object {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value;
  throw undecodableBodyError(`${path} must be an object`);
}

function listOf(value: unknown, path: string): readonly unknown[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value)) return value;
  throw undecodableBodyError(`${path} must be an array`);
}

function textOf(value: unknown, path: string): string {
  if (value === undefined || value === null) return '';
  if (typeof value === 'string') return value;
  throw undecodableBodyError(`${path} must be a string`);
}
