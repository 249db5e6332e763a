import { existsSync } from 'node:fs';
import path from 'node:path';
import { readFileWithLimit } from '@muster/project-files/disk/read-file';
import { writeFileAtomically } from './logins.ts';
import { parseSshDestination } from './ssh-arguments.ts';
import type { SshDestination } from './ssh-arguments.ts';

/** How `setup` has reached a machine. A login has one line for each: `ID ADDRESS DESTINATION`. */
interface SavedDestination {
  readonly id: string;
  /** The address that the machine had in the cluster then. */
  readonly address: string;
  readonly destination: string;
}

const fileName = 'ssh-destinations';

function readAll(loginDirectory: string): SavedDestination[] {
  const file = path.join(loginDirectory, fileName);
  if (!existsSync(file)) return [];
  const lines = readFileWithLimit(file)
    .toString()
    .matchAll(/^(\S+) (\S+) (\S+)/gm);
  return Array.from(lines, ([, id = '', address = '', destination = '']) => ({
    id,
    address,
    destination,
  }));
}

export function saveSshDestinations(
  loginDirectory: string,
  added: readonly SavedDestination[],
): void {
  const kept = readAll(loginDirectory).filter(({ id }) => !added.some((each) => each.id === id));
  const lines = [...kept, ...added].map(
    ({ id, address, destination }) => `${id} ${address} ${destination}\n`,
  );
  writeFileAtomically(path.join(loginDirectory, fileName), lines.join(''));
}

/** A machine with a new address keeps only its user and port, as the old host may be another's. */
export function savedSshDestination(
  loginDirectory: string,
  { id, address }: Omit<SavedDestination, 'destination'>,
): Omit<SshDestination, 'shown'> | null {
  const saved = readAll(loginDirectory).find((each) => each.id === id);
  if (saved === undefined) return null;
  const { host, user, port } = parseSshDestination(saved.destination);
  return { host: saved.address === address ? host : address, user, port };
}
