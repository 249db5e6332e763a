import type { ApiClient } from '@muster/client';
import { dataMoveHelperPrefix, optionValues, parseUnitName } from '@muster/core';
import { CommandFailedError } from '../args/errors.ts';
import { throwOnConflicts } from '../units/change-units.ts';

/**
 * The state of an unfinished move. It is stored in the file of a helper unit, a loaded global
 * service in whose copies the steps run as root.
 */
export interface DataMoveRecord {
  /** The time at which the move began. It also names the old directories. */
  readonly id: string;
  readonly from: string;
  readonly to: string;
  /** The units that move together. Like the next two lists, it is empty until they are stopped. */
  readonly units: readonly string[];
  /** The units that have to be started again. */
  readonly launched: readonly string[];
  readonly paths: readonly string[];
}

export function dataMoveHelperName(unit: string): string {
  return `${dataMoveHelperPrefix}${parseUnitName(unit).stem.replace('@', ':')}.service`;
}

export async function readDataMoveRecord(
  client: ApiClient,
  helper: string,
): Promise<DataMoveRecord | null> {
  const unit = await client.unit(helper);
  if (unit === null) return null;
  const all = (key: string): string[] => optionValues(unit, 'X-Move', key);
  const [[id], [from], [to]] = [all('Id'), all('From'), all('To')];
  if (id === undefined || from === undefined || to === undefined || unit.project !== undefined)
    throw new CommandFailedError(`the move needs the name ${helper}: rename that unit`);
  return { id, from, to, units: all('Unit'), launched: all('Launched'), paths: all('Path') };
}

/** @param replace - if false, the write fails when another musterctl has just begun the same move */
export async function writeDataMoveRecord(
  client: ApiClient,
  helper: string,
  { id, from, to, units, launched, paths }: DataMoveRecord,
  replace: boolean,
): Promise<void> {
  const keys = { Id: [id], From: [from], To: [to], Unit: units, Launched: launched, Path: paths };
  const file = [
    '[Unit]\nDescription=Helper of an unfinished musterctl move --with-data',
    '[Service]\nExecStart=/bin/true\n[X-Fleet]\nGlobal=true\n[X-Move]',
    ...Object.entries(keys).flatMap(([key, values]) => values.map((value) => `${key}=${value}`)),
    '',
  ].join('\n');
  const request = { name: helper, file, desiredState: 'loaded', replace } as const;
  throwOnConflicts((await client.writeUnits([request])).units);
}
