import { splitArguments } from '../quadlet/images.ts';
import { firstFewSentences } from '../text/first-few.ts';
import { firstWordOnly } from '../text/hide-credentials.ts';
import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';

/** The options of `[Container]` whose free text becomes a part of the generated `ExecStart=`. */
const checkedOptions = ['Environment', 'Exec', 'HealthCmd'];

/**
 * Matches a `%` with a letter or digit that is no specifier of systemd, or a byte of a URL such as
 * `%C3`. `%s`, `%y` and `%Y` are specifiers, but in a container they come from a format string.
 */
const unintendedSpecifier = /%(?:[0-9A-Fa-f]{2}|[0-9ceFkKOQrRsxXyYzZ])/;

/** The variables that systemd, podman's generator or muster may give a service. */
const providedVariable =
  /^(?:PATH|LANG|USER|LOGNAME|HOME|SHELL|PORT|INVOCATION_ID|NOTIFY_SOCKET|\w+_DIRECTORY|(?:MUSTER|PODMAN|XDG|LISTEN|WATCHDOG)_\w+)$/;

/** Warns of values that do not reach the container as written, as when copied from Compose. */
export function mangledValueWarnings(file: UnitFile): string[] {
  const warnings = checkedOptions.flatMap((option) =>
    optionValues(file, 'Container', option).flatMap((value) =>
      [
        option === 'Environment' ? quotingMistake(value) : null,
        specifierMistake(value),
        variableMistake(file, value),
      ].flatMap((mistake) =>
        mistake === null ? [] : `${option}=${firstWordOnly(value)} ${mistake}`,
      ),
    ),
  );
  return firstFewSentences(warnings, (warning) => warning);
}

function quotingMistake(value: string): string | null {
  const unescaped = value.replaceAll('\\\n', ' ').replace(/\\./g, '_');
  const words = splitArguments(unescaped);
  // A line of names alone passes the service's variables on.
  if (words.some((word) => word.includes('=')) && words.some((word) => !/^[\w.%-]+=/.test(word)))
    return 'is split at its spaces: write "NAME=VALUE" with the quotes';
  // Quotes that surround an assignment or its value are meant to be removed.
  const bare = unescaped.replace(/(?<=^|[\s=])(?:"[^"]*"|'[^']*')/g, '');
  return /["']/.test(bare) ? 'loses its quotes: put a backslash before each' : null;
}

function specifierMistake(value: string): string | null {
  const found = unintendedSpecifier.exec(value.replaceAll('%%', ' '))?.[0];
  if (found === undefined) return null;
  return `has ${found}, which systemd takes for a specifier: write %${found}`;
}

/** systemd expands `${NAME}` with the variables of the service, not with those of the container. */
function variableMistake(file: UnitFile, value: string): string | null {
  if (optionValues(file, 'Service', 'EnvironmentFile').length > 0) return null;
  const defined = ['Environment', 'PassEnvironment']
    .flatMap((option) => optionValues(file, 'Service', option).flatMap(splitArguments))
    .map((word) => word.replace(/=.*/s, ''));
  const missing = [...value.replaceAll('$$', ' ').matchAll(/\$\{(\w+)\}/g)].find(
    ([, name = '']) => !defined.includes(name) && !providedVariable.test(name),
  )?.[0];
  if (missing === undefined) return null;
  return `loses ${missing}, which [Service] does not define: to keep the text, write $${missing}`;
}
