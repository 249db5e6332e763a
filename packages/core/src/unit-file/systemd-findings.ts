import { mayHoldSecret } from '../text/hide-credentials.ts';
import { optionsWithLineNumbers, tryParseUnitFile } from './parser.ts';
import { templateOf } from './unit-name.ts';

/** A warning or an error of systemd about a unit file. */
export interface SystemdFinding {
  /** The line number, counted from 1. Null if the finding is about the whole unit. */
  readonly line: number | null;
  /** One sentence without full stop. systemd's wording differs between versions. */
  readonly message: string;
  /** The finding means that systemd will not load the unit. A unit has at most one of these. */
  readonly isRefusal?: true;
}

/**
 * Parses the output of `systemd-analyze verify`. Its exit status is 0 even for misspelt options.
 *
 * Findings about missing programs and other units are left out: they can exist on other machines.
 * So are those that `checkUnitFile` explains better.
 * @param files - the text of each unit that was checked; findings about other units are left out
 */
export function readSystemdFindings(
  output: string,
  files: ReadonlyMap<string, string>,
): Map<string, SystemdFinding[]> {
  const located = new Map<string, { name: string; line: number }[]>();
  const found = new Map<string, SystemdFinding[]>();
  for (const text of new Set(output.split('\n'))) {
    const finding = readLine(text);
    if (finding === null) continue;
    // systemd-analyze checks a template with an instance that it makes up.
    const unit = [finding.unit, templateOf(finding.unit)].find((name) => files.has(name ?? ''));
    if (unit == null) continue;
    const { line } = finding;
    const options = located.getOrInsertComputed(unit, () => optionsIn(files.get(unit) ?? ''));
    const option = options.findLast((each) => each.line <= (line ?? 0));
    const mayQuote = line !== null && (option === undefined || mayHoldSecret(option.name));
    const message = mayQuote ? withoutQuotation(finding.message) : finding.message;
    const findings = found.get(unit) ?? [];
    found.set(unit, findings);
    // systemd gives the reason for a refusal, if it has one, before its general sentence.
    if (line !== null) findings.push({ line, message: `systemd: ${message}` });
    else if (!findings.some(({ isRefusal }) => isRefusal))
      findings.push({ line, message: `systemd: ${message}`, isRefusal: true });
  }
  return found;
}

function readLine(text: string): (SystemdFinding & { readonly unit: string }) | null {
  const located = /^\/(?:.*\/)?([^/:]+(?::[^/:]+)*?):(\d+): (.+)$/.exec(text);
  if (located !== null) {
    const [, unit = '', line, message = ''] = located;
    return isKnownOtherwise.test(message)
      ? null
      : { unit, line: Number(line), message: message.replace(/\.$/, '') };
  }
  const [, refused] = /^Unit (\S+) has a bad unit file setting/.exec(text) ?? [];
  if (refused !== undefined)
    return { unit: refused, line: null, message: 'The unit file has a bad setting, refusing' };
  // `data.mount: Where= setting doesn't match unit name. Refusing.`
  const [, unit = '', message = ''] = /^([^\s/]+): (.+)\. Refusing\.?$/.exec(text) ?? [];
  if (message === '') return null;
  return { unit, line: null, message: `${message}, refusing` };
}

function optionsIn(text: string): { name: string; line: number }[] {
  return tryParseUnitFile(text) === null ? [] : [...optionsWithLineNumbers(text)];
}

/** systemd repeats a value after a colon, in quotes, or after "specifiers in". */
function withoutQuotation(message: string): string {
  if (message.startsWith('Unknown key')) return message;
  return message.replace(/(?::| ["']|(?<=specifiers) (?:in|on) ).*/, '');
}

/** Ignored findings: `checkUnitFile` reports unknown sections, and builds of systemd differ. */
const isKnownOtherwise = /^Unknown section|compile|compiled/i;
