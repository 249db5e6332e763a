import { hash as digest } from 'node:crypto';
import { readConfinedMark } from '@muster/core/confinement/mark';
import { readSandboxLimits } from '@muster/core/confinement/sandbox';
import type { PortSpan } from '@muster/core/model/limits';
import { autoPortRange } from '@muster/core/model/route';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';

/** How many departed units keep their former ports reserved. */
const maxFormer = 1_000;

/** Returns the TCP ports that a unit file names, and that `Ports=auto` could choose. Pure. */
export function fixedPortsInAutoRange(unit: string, text = ''): number[] {
  if (!/^(?:Ports=(?!auto$)|PublishPort=|Listen)/m.test(text)) return [];
  const isConfined = readConfinedMark(text) !== null;
  return (unitFactsOf(unit, text).requirements.resources?.ports ?? [])
    .flatMap(({ protocol, port }) => (protocol === 'tcp' ? port : []))
    .filter((port) => isConfined || isPortInRanges([autoPortRange], port));
}

/** Returns the ports allowed for a confined unit's project, or null if the unit is not confined. */
export function projectPortRanges(text: string): readonly PortSpan[] | null {
  const mark = readConfinedMark(text);
  return mark && readSandboxLimits(mark.project, tryParseUnitFile(text) ?? { options: [] }).ports;
}

export function isPortInRanges(spans: readonly PortSpan[], port: number): boolean {
  return spans.some(({ first, last }) => port >= first && port <= last);
}

/**
 * Like `chooseAutoPort`, but within a project's ports. It searches from the highest, because people
 * name the low ones. If all were used before, it reuses that of the unit that left first.
 * @param busy - includes the ports that other units have now
 */
export function chooseProjectPort(
  unit: string,
  remembered: ReadonlyMap<string, number>,
  busy: ReadonlySet<number>,
  spans: readonly PortSpan[],
): number | null {
  const isFree = (port: number): boolean => isPortInRanges(spans, port) && !busy.has(port);
  const own = remembered.get(unit) ?? 0;
  if (isFree(own)) return own;
  const used = new Set(remembered.values());
  // A single port beside a range is usually the fixed one of a unit that had it before the limits.
  const rank = ({ first, last }: PortSpan): number => (first === last ? 1 : 0);
  for (const { first, last } of spans.toSorted((a, b) => rank(a) - rank(b) || b.last - a.last))
    for (let port = last; port >= first; port -= 1)
      if (isFree(port) && !used.has(port)) return port;
  return [...used].find(isFree) ?? null;
}

/**
 * Returns the unit's previous port, or else the first free port from a hash of its name, or null.
 * Other units' former ports are not free, because a proxy may still send requests there.
 * @param remembered - the current or last port of each unit
 */
export function chooseAutoPort(
  unit: string,
  remembered: ReadonlyMap<string, number>,
  busy: ReadonlySet<number>,
): number | null {
  const { first, last } = autoPortRange;
  const ofOthers = new Set([...remembered].flatMap(([name, port]) => (name === unit ? [] : port)));
  const isFree = (port: number): boolean => !busy.has(port) && !ofOthers.has(port);
  const own = remembered.get(unit) ?? 0;
  if (own >= first && own <= last && isFree(own)) return own;
  const count = last - first + 1;
  const start = parseInt(digest('sha1', unit).slice(0, 8), 16);
  for (let step = 0; step < count; step += 1) {
    const port = first + ((start + step) % count);
    if (isFree(port)) return port;
  }
  return null;
}

/** Returns the ports to store: those of recently departed units, followed by the current ones. */
export function autoPortsToPersist(
  before: ReadonlyMap<string, number>,
  given: ReadonlyMap<string, number>,
): Map<string, number> {
  const taken = new Set(given.values());
  const former = [...before].filter(([unit, port]) => !given.has(unit) && !taken.has(port));
  return new Map([...former.slice(-maxFormer), ...given]);
}
