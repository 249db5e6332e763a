import type { UnitBuilder } from './unit-builder.ts';
import { composeValueAtPath, entriesOf, refuse, textLike } from './values.ts';
import type { ComposeValue } from './values.ts';

const countPattern = /^\d{1,2}$/;

/** Returns 1 for an invalid number, which `checkReplicas` reports. */
export function replicaCount(service: ComposeValue): number {
  const { text = '' } =
    composeValueAtPath(service, 'deploy', 'replicas') ?? composeValueAtPath(service, 'scale') ?? {};
  return countPattern.test(text) ? Number(text) : 1;
}

/** Returns the names of a service's units, without `.service`. Replicas are instances of a template. */
export function replicaStems(stem: string, service: ComposeValue): string[] {
  const length = replicaCount(service);
  return length === 1 ? [stem] : Array.from({ length }, (_, index) => `${stem}@${index + 1}`);
}

export function checkReplicas(unit: UnitBuilder, count: ComposeValue): void {
  if (Number(textLike(count, countPattern, 'a number from 0 to 99')) < 2) return;
  for (const network of entriesOf(unit.get('networks')).values()) {
    const address = composeValueAtPath(network, 'ipv4_address');
    if (address) refuse(address, 'replicas cannot share an address: remove it');
  }
}
