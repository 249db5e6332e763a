import { canonicalSize } from '../text/quantities.ts';
import type { UnitOption } from '../unit-file/parser.ts';
import { diskMaxProblems } from './disk-max.ts';
import { fleetSection } from './option-values.ts';
import { parseRequirements } from './requirements.ts';
import { asciiHost } from './route-lines.ts';

/**
 * Replaces unambiguous spellings in `[X-Fleet]`, such as `Strategy=Blue-Green`, with the canonical
 * ones, which are the only ones that the parsers read. Options that are valid as
 * they stand are returned unchanged, so that the hash of their file stays the same.
 */
export function withCanonicalSpelling<T extends UnitOption>(options: readonly T[]): readonly T[] {
  const respelled = options.map((option) => {
    const value = option.section === fleetSection ? canonicalValue(option) : option.value;
    return value === option.value ? option : { ...option, value };
  });
  if (respelled.every((option, i) => option === options[i])) return options;
  // A line that is overridden or has no effect causes no problem, however it is spelled.
  const remaining = new Set(problemsOf(respelled));
  return problemsOf(options).every((problem) => remaining.has(problem)) ? options : respelled;
}

/** The result must not depend on the unit's name, because instances share their template's text. */
function problemsOf(options: readonly UnitOption[]): readonly string[] {
  const name = 'any.service';
  return [...parseRequirements({ options }, name).problems, ...diskMaxProblems({ options }, name)];
}

const keywords = new Map([
  ['Strategy', ['rolling', 'blue-green']],
  ['OnPartition', ['keep', 'stop']],
  ['Once', ['yes', 'no']],
  ['Reschedule', ['never', 'on-failure']],
  ['RescheduleLimit', ['infinity']],
  ['Check', ['none', 'tcp', 'container']],
  ['CheckRestartSec', ['never', 'infinity']],
  ['RouteAffinity', ['none', 'cookie']],
  ['RouteProtocol', ['http', 'h2c']],
  ['Proxy', ['haproxy']],
  ['Certificates', ['internal', 'letsencrypt']],
]);

const lowerCase = (text: string): string => text.toLowerCase();
const letters = (text: string): string => lowerCase(text).replace(/[-_ '"]/g, '');

function canonicalValue({ name, value }: UnitOption): string {
  const keyword = keywords.get(name)?.find((each) => letters(each) === letters(value));
  if (keyword !== undefined) return keyword;
  switch (name) {
    case 'Check':
    case 'Certificates':
      return value.replace(/^"?(?:tcp:|https?:|exec\s)/i, lowerCase);
    case 'Ports':
      return value.replace(/(?<![^\s",])auto\b|\/[a-z]+/gi, lowerCase);
    case 'Route':
      return value
        .replace(/^("?)https:\/\//i, '$1')
        .replace(/^("?(?:http:\/\/)?)([^\s"/]+)/i, (_, start: string, host: string) => {
          return lowerCase(start) + canonicalHost(host);
        });
    case 'RouteRedirectFrom':
      return value.replace(/[^\s"\\]+/g, canonicalHost);
    case 'MemoryReservation':
    case 'DiskReservation':
    case 'DiskMax':
      return canonicalSize(value);
    case 'CPUReservation':
      return value.replace(/^(\d{1,7})m$/, (_, milli: string) => String(Number(milli) / 1000));
    case 'MaxUnavailable':
      return value.replace(/^(\d+) %$/, '$1%');
    default:
      // A lone "M" is systemd's month.
      return name.endsWith('Sec')
        ? value.replace(/(?<=\d ?)(?!M(?![A-Za-z]))[A-Za-z]+/g, timeUnit)
        : value;
  }
}

function timeUnit(word: string): string {
  return lowerCase(word).replace(/^(sec|min|hr)s$/, '$1');
}

/** Returns a host in lower-case ASCII and without a final dot. Specifiers keep their case. */
function canonicalHost(host: string): string {
  const name = host.replace(/\.$/, '');
  if (name.includes('%')) return name.replace(/(?<!%)[A-Z]/g, lowerCase);
  return asciiHost(name) ?? host;
}
