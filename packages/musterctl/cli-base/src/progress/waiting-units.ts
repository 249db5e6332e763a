import { nullOnStatus } from '@muster/client/api-error';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { checkUnitName } from '@muster/core/unit-file/unit-name';

/**
 * Returns the service of this process for which one of `units` waits because of `After=` or
 * `Before=`, or null. systemd holds that unit's restart back until the service has started, which
 * for a job means until it has ended.
 * @param own - the units that this process runs in
 */
export async function findAwaitedOwnService(
  client: { unit(name: string): Promise<{ readonly file?: string | null } | null> },
  own: ReadonlySet<string>,
  units: readonly string[],
): Promise<string | null> {
  const service = [...own].find((name) => name.endsWith('.service') && !name.startsWith('user@'));
  if (service === undefined || units.length === 0) return null;

  const orderOf = async (name: string) => {
    const isValid = checkUnitName(name) === null;
    const unit = isValid ? await client.unit(name).catch(nullOnStatus(403)) : null;
    return unitFactsOf(name, unit?.file ?? '').order;
  };
  const { before } = await orderOf(service);
  const waiting = new Set(units);
  // The loop also visits the units that it adds.
  for (const name of waiting) {
    if (name === service || before.includes(name)) return service;
    for (const earlier of (await orderOf(name)).after) waiting.add(earlier);
  }
  return null;
}
