import type { Cluster } from '@muster/lab/cluster';
import type { JournalEntry } from '../evidence.ts';

const lines: Readonly<Record<JournalEntry['what'], string>> = {
  leads: 'leading: placing units',
  'etcd-stops': 'Stopping muster-etcd.service',
  'etcd-started': 'Started muster-etcd.service',
};
const kinds = ['leads', 'etcd-stops', 'etcd-started'] as const;

/** Makes the journals of all machines outlive their boots. */
export async function keepJournals({ lab, numbers }: Cluster): Promise<void> {
  const command = `printf '[Journal]\\nStorage=persistent\\n' >/etc/systemd/journald.conf.d/60-chaos.conf
    systemctl restart systemd-journald && journalctl --flush`;
  await Promise.all([...numbers.values()].map((machine) => lab.sh(machine, command)));
}

/** Returns the entries of all machines, oldest first. */
export async function readJournals({ lab, numbers }: Cluster): Promise<readonly JournalEntry[]> {
  const patterns = kinds.map((what) => `-e '${lines[what]}'`).join(' ');
  const command = `all=$(journalctl -q -o short-monotonic -u musterd -u muster-etcd) && [ -n "$all" ] || exit 1
    printf '%s\\n' "$all" | grep -F ${patterns}; true`;
  const read = [...numbers.values()].map(async (machine) =>
    parseJournal(await lab.sh(machine, command), machine),
  );
  return (await Promise.all(read)).flat().toSorted((a, b) => a.at - b.at);
}

function parseJournal(output: string, machine: number): JournalEntry[] {
  return output.split('\n').flatMap((line) => {
    const seconds = /^\[ *(\d+\.\d+)\]/.exec(line)?.[1];
    const what = kinds.find((each) => line.includes(lines[each]));
    if (seconds === undefined || what === undefined) return [];
    return { what, machine, at: Math.round(Number(seconds) * 1000) };
  });
}
