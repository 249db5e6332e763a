import { namedCredentials } from '@muster/core/unit-file/named-credentials';
import { optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';

/** Match shell commands that write into the credstore: by redirection, output flag or copy. */
const writePatterns = [
  /(?:>|\s(?:-o|--?out(?:put)?)[\s=]|\btee\s)\s*["']?((?:\/run|%t)\/credstore\/\S+)/g,
  /\b(?:cp|install|ln|mv)\s[^;|&]{1,500}\s((?:\/run|%t)\/credstore\/[\w.@%-]+)["']?\s*(?:$|[;&])/g,
];

/** Matches dependencies that may create a secret, which the common network targets do not. */
const secretHelper = /^(?!network(?:-online)?\.target$).*\.(?:service|mount|container|target)$/;

/**
 * Returns the files in /run/credstore and the podman secrets that a unit's start may itself create.
 * The start must not wait for these, or it would wait forever. Pure.
 *
 * A dependency might create anything. That is assumed only for credentials without which systemd or
 * podman refuses the start, so that a wrong guess cannot run a program without its secret.
 */
export function credentialsCreatedAtStart(unit: string, text: string): ReadonlySet<string> {
  const file = parseUnitFile(text);
  const named = (options: UnitFile['options']): ReturnType<typeof namedCredentials> =>
    namedCredentials({ options }, unit);
  const only = (pattern: RegExp): UnitFile['options'] =>
    file.options.filter(({ name }) => pattern.test(name));
  const writes = only(/^ExecStart(?:Post)?$/).flatMap((option) =>
    writePatterns
      .flatMap((pattern) => [...option.value.matchAll(pattern)])
      .map(([, value = '']) => ({ ...option, value })),
  );
  const own = named([...only(/^Exec(?:Condition|StartPre)$/), ...writes]);
  const made = new Set(own.map(({ name }) => name));
  const loaded = named(only(/^(?:LoadCredential|EnvironmentFile)/));
  const hasHelper = startsOtherUnit(file, /\.(?:service|mount)$/);
  const isContainer = file.options.some(({ section }) => section === 'Container');
  for (const { name, isPath } of loaded.filter(({ isOptional }) => !isOptional)) {
    if (isPath && hasHelper) made.add(name);
    // systemd reads the file before the unit's first command runs. podman reads it later.
    else if (!isPath || !isContainer) made.delete(name);
  }
  if (startsOtherUnit(file, secretHelper) || only(/^Exec(?:Condition|StartPre)$/).length > 0) {
    for (const { name, isSecret, isOptional } of named(file.options))
      if (isSecret && isOptional) made.add(name);
  }
  return made;
}

function startsOtherUnit(file: UnitFile, pattern: RegExp): boolean {
  return ['Requires', 'Wants', 'BindsTo']
    .flatMap((option) => optionValues(file, 'Unit', option))
    .flatMap((value) => value.split(/\s+/))
    .some((name) => pattern.test(name));
}
