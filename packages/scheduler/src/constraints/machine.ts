import type { Requirements } from '@muster/core';
import type { Host } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { refusalFor } from './constraint.ts';
import type { Constraint, MachineConstraint } from './constraint.ts';
import { architecture, fileSupport } from './files.ts';
import { haproxy } from './haproxy.ts';
import { machineId } from './machine-id.ts';
import { metadata } from './metadata.ts';
import { checks, once, routing } from './older-musterd.ts';
import { quadlet } from './quadlet.ts';
import { retiring } from './retiring.ts';

/** The order matters, because users see the reason of the first mismatch. */
const machineConstraints: readonly MachineConstraint[] = [
  retiring,
  machineId,
  metadata,
  architecture,
  once,
  quadlet,
  routing,
  haproxy,
  checks,
  fileSupport,
];

/** These never evict: a missing or old podman, HAProxy or musterd stops no running unit. */
const tolerated: readonly MachineConstraint[] = [quadlet, routing, haproxy, checks, fileSupport];

/** Returns why the machine does not suit the unit regardless of other units, or else null. */
export function machineMismatch({ requirements }: UnitSpec, host: Host): string | null {
  for (const { mismatch } of machineConstraints) {
    const reason = mismatch(requirements, host);
    if (reason !== null) return reason;
  }
  return null;
}

/** Serializes the requirements that `machineMismatch` reads, as a key for caching its result. */
export function machineKeyOf(requirements: Requirements): string {
  const read = machineConstraints.flatMap(({ reads }) => reads.map((name) => requirements[name]));
  return JSON.stringify(read, (_, value: unknown) => (value instanceof Map ? [...value] : value));
}

export const machine: Constraint = {
  reject: (unit, host) => refusalFor(machineMismatch(unit, host)),
  evict: (unit, host) => {
    const reason = machineMismatch(unit, host);
    const isTolerated = tolerated.some(
      ({ mismatch }) => mismatch(unit.requirements, host) === reason,
    );
    return isTolerated ? null : reason;
  },
};
