import type DBusBuffer from 'dbus-next/lib/dbus-buffer.js';
import { parseSignature } from 'dbus-next/lib/signature.js';

/** systemd uses some dozens. */
const maxSignatures = 500;
const parsed = new Map<string, unknown>();

/** Like the method `read` of dbus-next, which parses the signature for each message. */
export function readValues(reader: DBusBuffer, signature: string): unknown[] {
  return reader.readStruct(typesOf(signature));
}

/** Like the method `readVariant` of dbus-next. Each field in the header of a message is a variant. */
export function readVariant(this: DBusBuffer): [types: unknown, values: unknown[]] {
  const types = typesOf(this.readString(this.readInt8()));
  return [types, this.readStruct(types)];
}

function typesOf(signature: string): unknown {
  const known = parsed.get(signature);
  if (known !== undefined) return known;
  const types = parseSignature(signature);
  if (parsed.size < maxSignatures) parsed.set(signature, types);
  return types;
}
