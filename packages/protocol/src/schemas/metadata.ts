import type { Machine, OperatorMetadata, Metadata } from '@muster/core/model/machine';

/** Allows the same characters as fleet. */
export function isMetadataKey(key: string): boolean {
  return /^[A-Za-z0-9_.-]{1,128}$/.test(key);
}

/** Allows any line of text. */
export function isMetadataValue(value: string): boolean {
  return /^[^\p{Cc}]{1,1024}$/u.test(value);
}

/** Combines the metadata of a machine's configuration with what operators have set. */
export function mergedMetadata(machine: Machine, settings: OperatorMetadata | undefined): Metadata {
  if (settings === undefined) return machine.metadata;
  const merged = new Map(Object.entries(machine.metadata));
  for (const [key, value] of Object.entries(settings.metadata)) {
    if (value === null) merged.delete(key);
    else merged.set(key, value);
  }
  return Object.fromEntries(merged);
}

/**
 * Applies a patch to the metadata that operators have set. A removed key stays as null if the
 * machine's configuration has the key too, or may have it because the machine is absent.
 * @param machine - null if the machine is absent
 */
export function patchMetadata(
  machine: Machine | null,
  settings: OperatorMetadata | undefined,
  patch: ReadonlyMap<string, string | null>,
): Readonly<Record<string, string | null>> {
  // A map, because an object would lose the key `__proto__`.
  const patched = new Map(Object.entries(settings?.metadata ?? {}));
  for (const [key, value] of patch) {
    const isUnconfigured = machine !== null && !Object.hasOwn(machine.metadata, key);
    if (value === null && isUnconfigured) patched.delete(key);
    else patched.set(key, value);
  }
  return Object.fromEntries(patched);
}
