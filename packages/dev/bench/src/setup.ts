import { FreshMachines } from '@muster/lab/fixtures/fresh-machines';
import type { Lab } from '@muster/lab/lab';
import { seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

/** Measures the commands that make a cluster of three servers and a worker. */
export async function setupRows(lab: Lab, add: AddRows): Promise<void> {
  const machines = await FreshMachines.up(lab, 4);
  const join = (machine: number, role: 'server' | 'worker') => (): Promise<string> =>
    lab.sh(machine, machines.joinCommand(role));
  add(await timed('musterctl init', () => machines.init(1)));
  add(await timed('musterctl join of a worker', join(4, 'worker')));
  add(await timed('musterctl join of the second server', join(2, 'server')));
  add(await timed('musterctl join of the third server, until three vote', join(3, 'server')));
  const members = await machines.members(1);
  if (members !== '1 2 3') throw new Error(`the members of etcd are ${members}`);
}

async function timed(what: string, act: () => Promise<unknown>): Promise<Row> {
  const began = performance.now();
  await act();
  const took = performance.now() - began;
  return { what, measured: seconds(took), floor: null, ratio: null };
}
