import type { ApiClient } from '@muster/client/client';
import { shortList } from '@muster/core/text/first-few';
import type { OsUpdatesBody } from '@muster/protocol/bodies';
import { hostnameLookup } from './update-lines.ts';

/** Each machine costs a dry run of its drain, so a large group is only sampled. */
const maxMachines = 10;

/** Says which services cannot move, and so are down while their machine reboots for an update. */
export async function downtimeLines(
  client: ApiClient,
  body: OsUpdatesBody,
  group: string,
): Promise<string[]> {
  const nameOf = hostnameLookup(body);
  const machines = body.machines.filter((row) => row.group === group && row.bootId !== null);
  const lines: string[] = [];
  for (const { machine } of machines.slice(0, maxMachines)) {
    const { units } = await client.drainStatus(machine, { isForced: false });
    // A global unit goes on serving from the other machines, if there are any.
    const isAlone = body.machines.length === 1;
    const down = units.filter(({ isLeftRunning }) => isAlone || isLeftRunning);
    const names = down.map(({ unit }) => unit);
    if (names.length > 0)
      lines.push(`Down while ${nameOf(machine)} reboots: ${shortList(names, 20)}`);
  }
  if (machines.length > maxMachines)
    lines.push('`musterctl reboot --dry-run MACHINE` shows what is down while a machine reboots.');
  return lines;
}
