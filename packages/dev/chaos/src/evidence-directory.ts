import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '@muster/lab/lab';
import type { Evidence } from './evidence.ts';
import type { TimedFault } from './faults/fault.ts';
import type { TimedRequest } from './plan-requests.ts';
import type { Outcome } from './run.ts';
import type { Shape } from './shape.ts';

/** The faults of rounds 1, 2 and so on, and the seed of the requests. */
export interface Schedule {
  /** The shape for which it was made. A file without it is for `own-etcd`. */
  readonly shape: Shape;
  readonly seed: number;
  readonly rounds: readonly (readonly TimedFault[])[];
  /** The requests of one client in each round, instead of those that follow from the seed. */
  readonly requests?: readonly (readonly TimedRequest[])[];
}

/**
 * Saves everything about a run with violations. Its lab must still be up, because it has the logs.
 */
export async function keepEvidence(
  directory: string,
  { outcome, schedule, lab }: { outcome: Outcome; schedule: Schedule; lab: Lab },
): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);
  const { evidence, violations } = outcome;
  write('evidence.json', JSON.stringify({ ...evidence, machines: [...evidence.machines] }));
  write('schedule.json', JSON.stringify(schedule, null, 1));
  write(
    'violations.txt',
    violations.map(({ invariant, text }) => `${invariant}: ${text}\n`).join(''),
  );
  const status = await lab.status();
  for (const { machine, state } of status.machines) {
    if (state !== 'running') continue;
    const journal = await lab.try(machine, 'journalctl -q --no-pager -o short-monotonic');
    write(`machine-${machine}.journal`, journal.stdout);
  }
  // On a server, etcd writes to the journal.
  for (const { member } of status.servers === 0 ? status.etcd : []) {
    const log = readFileSync(`/run/muster-lab/${lab.name}/etcd${member}.log`, 'utf8');
    write(`etcd-${member}.log`, log);
  }
}

export function readKeptEvidence(directory: string): Evidence {
  const text = readFileSync(join(directory, 'evidence.json'), 'utf8');
  const kept: Kept = JSON.parse(text);
  const newer = { elections: [], answers: [], journal: [], restores: [] };
  return { shape: 'own-etcd', ...newer, ...kept, machines: new Map(kept.machines) };
}

/** Evidence as JSON. That of older versions lacks some parts. */
type Kept = Omit<
  Evidence,
  'machines' | 'shape' | 'elections' | 'answers' | 'journal' | 'restores'
> & { machines: [string, number][] };

export function readSchedule(file: string): Schedule {
  const schedule: Omit<Schedule, 'shape'> = JSON.parse(readFileSync(file, 'utf8'));
  return { shape: 'own-etcd', ...schedule };
}
