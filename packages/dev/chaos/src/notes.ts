import type { Cluster } from '@muster/lab/cluster';
import type { Note } from './evidence.ts';
import { programLog } from './units.ts';

/** Reads what the programs of the units have logged on all machines so far. */
export async function readNotes({ lab, numbers }: Cluster): Promise<readonly Note[]> {
  const machines = [...numbers.values()];
  const texts = await Promise.all(
    machines.map((machine) => lab.sh(machine, `cat ${programLog} 2>/dev/null; true`)),
  );
  return machines.flatMap((machine, i) => parseNotes(texts[i] ?? '', machine));
}

/** Parses a log. A power cut can leave an incomplete line, which is ignored. */
export function parseNotes(text: string, machine: number): Note[] {
  return text.split('\n').flatMap((line): Note[] => {
    const found = /^(begin|end) (\S+) (\d+) (\d+\.\d\d) (\d*)\.$/.exec(line);
    if (found === null) return [];
    const [, what, unit = '', pid, seconds, digits = ''] = found;
    const at = Math.round(Number(seconds) * 1000);
    const epoch = digits === '' ? {} : { epoch: Number(digits) };
    const innerPid = Number(pid);
    return [{ what: what === 'end' ? 'end' : 'begin', unit, machine, innerPid, at, ...epoch }];
  });
}
