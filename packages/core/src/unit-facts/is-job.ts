import { parseUnitName, templateOrName } from '../unit-file/unit-name.ts';
import type { UnitFacts } from './unit-facts.ts';

/** A unit with the facts of its file. */
interface NamedFacts {
  readonly name: string;
  readonly facts: UnitFacts;
}

/**
 * Whether a unit is a job, whose run ends by itself, as opposed to a daemon. Jobs are oneshots and,
 * unless they are launched, the services of timers and paths and the instances of `Accept=yes`.
 * @param others - units that may start it, such as those of its machine; only triggers are read
 */
export function isJobUnit(
  unit: NamedFacts & { readonly isLaunched: boolean },
  others: Iterable<NamedFacts>,
): boolean {
  if (unit.facts.isOneshot) return true;
  if (unit.isLaunched || !unit.name.endsWith('.service')) return false;
  return Iterator.from(others).some((other) => startsAsJob(other, unit));
}

function startsAsJob({ name, facts }: NamedFacts, service: NamedFacts): boolean {
  const { type, prefix } = parseUnitName(name);
  if (type === 'socket')
    return templateOrName(service.name) === `${prefix}@.service` && facts.acceptsConnections;
  if ((type !== 'timer' && type !== 'path') || facts.triggered !== service.name) return false;
  const { restartPolicy } = service.facts;
  // A timer that fires once is also the usual way to delay the start of a daemon.
  return facts.isDelay ? restartPolicy === 'no' : restartPolicy !== 'always';
}
