import { isServing } from '@muster/core';
import type { Address, Assignment } from '@muster/core';
import { presentState } from '../hosts/unit-status.ts';
import type { Model } from './model.ts';
import { specOn } from './rolling-units.ts';

export type AddressContent = Omit<Address, 'modRevision'>;

/** Returns null if the copy's file gives it no name, or its machine is absent or has no address. */
export function addressOf(
  model: Model,
  { unit, machine, isLeaving }: Assignment,
): AddressContent | null {
  const present = model.snapshot.machines.get(machine);
  if (present?.address == null) return null;
  const ports = specOn(model, unit, machine)?.ports;
  if (ports === undefined) return null;
  const isStopping = isLeaving === true || present.isShuttingDown === true;
  const isUp = !isStopping && isServing(presentState(model, unit, machine));
  return { unit, machine, ip: present.address, hostname: present.hostname, ports, isUp };
}

/** Whether the copy is up, but the record that sends clients to it is not stored yet. */
export function isUnlisted(model: Model, name: string, machine: string): boolean {
  const { assignments, addresses } = model.snapshot;
  const copy = assignments.get(name)?.get(machine);
  if (copy?.role !== 'holder' || addresses.get(name)?.get(machine)?.isUp === true) return false;
  return addressOf(model, copy)?.isUp === true;
}
