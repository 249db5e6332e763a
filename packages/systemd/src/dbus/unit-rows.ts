import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import DBusBuffer from 'dbus-next/lib/dbus-buffer.js';
import { asArray, asString } from './dbus-values.ts';

const rowSignature = 'ssssssouso';
const listSignature = `a(${rowSignature})`;

const { read } = DBusBuffer.prototype;

// Patch dbus-next so that it does not decode a list of units, but returns its reader as the only
// field of the only row. This affects all connections, so the response of every ListUnits… method
// has to go through `UnitListDecoder`.
DBusBuffer.prototype.read = function (signature) {
  return signature === listSignature ? [[[this]]] : read.call(this, signature);
};

export interface ListUnitsRow {
  readonly unit: LoadedUnit;
  /** The path of the unit's job, or `/`. */
  readonly jobPath: string;
  /** The raw row, with one character for each byte, for comparing it with the next response. */
  readonly bytes: string;
}

/** Decodes responses of ListUnits. A row that has not changed is the same object as last time. */
export class UnitListDecoder {
  #known = new Map<string, ListUnitsRow>();

  decode([list]: readonly unknown[]): readonly ListUnitsRow[] {
    const [reader] = asArray(asArray(list)[0] ?? []);
    if (!(reader instanceof DBusBuffer))
      throw new Error(
        'the answer is no list of units, or this version of dbus-next is not supported',
      );
    const text = reader.buffer.toString('latin1');
    const rows = new Map<string, ListUnitsRow>();
    const length = reader.readInt32();
    reader.align(3);
    for (const end = reader.pos + length; reader.pos < end; reader.align(3)) {
      const start = reader.pos;
      const known = this.#known.get(text.slice(start + 4, text.indexOf('\0', start + 4)));
      const isSame = known?.bytes === text.slice(start, start + (known?.bytes.length ?? 0));
      const row = isSame ? known : readRow(reader);
      reader.pos = start + row.bytes.length;
      rows.set(row.unit.name, row);
    }
    this.#known = rows;
    return [...rows.values()];
  }
}

function readRow(reader: DBusBuffer): ListUnitsRow {
  const start = reader.pos;
  const [name, , loadState, activeState, subState, , , jobId, jobType, jobPath] =
    reader.read(rowSignature);
  const unit = {
    name: asString(name),
    loadState: asString(loadState),
    activeState: asString(activeState),
    subState: asString(subState),
    job: jobId === 0 ? null : asString(jobType),
  };
  const bytes = reader.buffer.toString('latin1', start, reader.pos);
  return { unit, jobPath: asString(jobPath), bytes };
}
