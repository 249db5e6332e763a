import { isDeepStrictEqual } from 'node:util';
import type { Cluster } from '../cluster.ts';
import { waitFor } from '../lab.ts';
import type { Lab, Probed } from '../lab.ts';
import type { Files, SampleContent, SampleMachine, SampleRecord } from './sample.ts';

type Stored = Pick<SampleContent, 'revision' | 'records' | 'machines'>;

interface EtcdctlOutput {
  readonly header: { readonly revision: number };
  readonly kvs: readonly {
    readonly key: string;
    readonly value?: string;
    readonly create_revision: number;
    readonly mod_revision: number;
    readonly lease?: string;
  }[];
}

/** Reads etcd and the machines' files, once they agree and nothing is being written. */
export function captureStoredData(cluster: Cluster): Promise<Stored> {
  const probe = async (): Promise<Probed<Stored>> => {
    const before = await readEtcd(cluster.lab);
    const machines = await Promise.all([1, 2].map((machine) => readMachine(cluster, machine)));
    const { revision, records } = await readEtcd(cluster.lab);
    if (revision !== before.revision) return { done: false, saw: 'etcd is still changing' };
    const behind = machines.find((machine) => !hasCachedAssignments(machine, records));
    if (behind !== undefined) return { done: false, saw: `old assignments on ${behind.id}` };
    return { done: true, value: { revision, records, machines } };
  };
  return waitFor('the cluster to come to rest', probe, 120_000);
}

async function readEtcd(lab: Lab): Promise<Pick<Stored, 'revision' | 'records'>> {
  const text = await lab.etcdctl(1, 'get', '--prefix', '/muster', '--write-out', 'json');
  // The id of a lease has 64 bits, which a number would round.
  const { header, kvs }: EtcdctlOutput = JSON.parse(text.replaceAll(/(?<="lease":)\d+/g, '"$&"'));
  const decoder = new TextDecoder('utf-8', { fatal: true });
  const decode = (base64 = ''): string => decoder.decode(Buffer.from(base64, 'base64'));
  const records = kvs.map((kv) => ({
    key: decode(kv.key),
    createRevision: kv.create_revision,
    modRevision: kv.mod_revision,
    lease: kv.lease ?? null,
    value: decode(kv.value),
  }));
  return { revision: header.revision, records };
}

async function readMachine(cluster: Cluster, machine: number): Promise<SampleMachine> {
  const read = async (directory: string, list: string): Promise<Files> => {
    const script = `set -e; cd ${directory}; for f in $(${list}); do echo "$f $(base64 -w0 $f)"; done`;
    const lines = (await cluster.lab.sh(machine, script))
      .split('\n')
      .map((line) => line.split(' '));
    return Object.fromEntries(
      lines.map(([name, base64 = '']) => [name, Buffer.from(base64, 'base64').toString()]),
    );
  };
  return {
    id: cluster.at(machine).id,
    state: await read('/var/lib/muster', 'ls *.json'),
    runtime: await read('/run/muster', 'find -L units once -type f | sort'),
    unitFiles: await read('/run/systemd/system', "grep -ls 'Written by muster.* sha1=' *"),
  };
}

function hasCachedAssignments(machine: SampleMachine, records: readonly SampleRecord[]): boolean {
  const prefix = `/muster/assignment/${machine.id}/`;
  const stored = records
    .filter(({ key }) => key.startsWith(prefix))
    .map(({ key, modRevision }) => `${key.slice(prefix.length)} ${modRevision}`);
  const { content }: { content: { assignments: { unit: string; modRevision: number }[] } } =
    JSON.parse(machine.state['assignments.json'] ?? '');
  const cached = content.assignments.map(({ unit, modRevision }) => `${unit} ${modRevision}`);
  return isDeepStrictEqual(cached.toSorted(), stored.toSorted());
}
