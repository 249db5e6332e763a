import { hash } from 'node:crypto';
import { readEnvironmentAssignments } from '../unit-file/environment-file.ts';

/** Names the secret in which `musterctl env` keeps the variables of a project. */
export function variablesSecretOf(project: string): string {
  return `${project}-env`;
}

/**
 * An import leaves these variables out, because muster or a template of `musterctl new` sets them.
 * `EnvironmentFile=` overrides `Environment=`, and the import may come before any unit is stored.
 */
export const templateVariables: readonly string[] = [
  'DJANGO_PACKAGE',
  'DJANGO_OWN_SETTINGS',
  'DJANGO_SETTINGS_MODULE',
  'HOME',
  'HOSTNAME',
  'MUSTER_ENV',
  'MUSTER_LISTEN_HOST',
  'MUSTER_PREFIX',
  'NODE_ENV',
  'NPM_CONFIG_UPDATE_NOTIFIER',
  'PATH',
  'PORT',
  'PYTHONPATH',
  'PYTHONPYCACHEPREFIX',
  'PYTHONUNBUFFERED',
  'WRITABLE',
];

/**
 * This variable has `--env=NAME` for each of the others, so that podman copies them from its own
 * environment. podman's `--env-file` would keep the quotes, and cut a value at its first line.
 */
export const podmanFlagsVariable = 'MUSTER_PODMAN_ENV';

/** Linux starts no program with a longer `NAME=VALUE`. */
const maxAssignmentBytes = 128 * 1024 - 1;
/** With more variables, the flags for podman could exceed `maxAssignmentBytes`. */
export const maxProjectVariables = 1000;

/** Returns why systemd cannot pass this variable on, or null. It quotes neither argument. */
export function variableProblem(name: string, value = ''): string | null {
  if (!/^[A-Za-z_]\w{0,119}$/.test(name))
    return 'has no valid name: use up to 120 letters, digits and "_", and begin with no digit';
  if (name === podmanFlagsVariable) return 'has a name that muster uses itself: choose another';
  if (/[\0\p{Surrogate}\p{Noncharacter_Code_Point}]/u.test(value))
    return 'has a NUL byte or invalid Unicode: encode the value, for example in base64';
  if (Buffer.byteLength(`${name}=${value}`) > maxAssignmentBytes)
    return 'is longer than the 128 KiB that Linux allows: pass it as a file with "musterctl secret set"';
  return null;
}

/** Returns the sorted names of the variables that systemd reads from a file. */
export function variableNamesIn(content: Uint8Array): string[] {
  const names = readEnvironmentAssignments(content)
    .filter(({ name, mayBeSecret }) => !mayBeSecret && variableProblem(name) === null)
    .map(({ name }) => name);
  return [...new Set(names)].sort();
}

/** Returns the names that match one of the patterns, which are names with an optional `*` at the end. */
export function selectVariables(names: readonly string[], patterns: readonly string[]): string[] {
  return names.filter((name) =>
    patterns.some((each) =>
      each.endsWith('*') ? name.startsWith(each.slice(0, -1)) : name === each,
    ),
  );
}

/** Returns a hash that changes with the values of the selected variables, and with no others. */
export function variablesFingerprint(content: Buffer, patterns: readonly string[]): string {
  const assignments = new Map(
    readEnvironmentAssignments(content).map(({ name, from, to }) => [
      name,
      content.toString('latin1', from, to),
    ]),
  );
  const names = selectVariables(variableNamesIn(content), patterns);
  return hash('sha256', JSON.stringify(names.map((name) => assignments.get(name))));
}

export function pointsToLocalMachine(value: string): boolean {
  return /(?:^|\/\/|@)(?:localhost|127\.0\.0\.1|\[::1\])(?:[:/]|$)/.test(value);
}

export function variableNeedsQuotes(value: string): boolean {
  return !/^[\w/][\w.,:/@%+=?&-]*$/.test(value);
}

function formatAssignment(name: string, value: string): string {
  if (!variableNeedsQuotes(value)) return `${name}=${value}`;
  return `${name}="${value.replace(/["\\$`]/g, '\\$&')}"`;
}

/**
 * Changes variables in a file of systemd's syntax, where null removes one. All other assignments
 * keep their bytes, because the file may have been stored with `credential set`.
 * @returns the new file, and the names whose assignments differ in it
 */
export function mergeVariables(
  content: Buffer,
  changes: ReadonlyMap<string, string | null>,
): { content: Buffer; differing: string[] } {
  const lines = [...changes].map(
    ([name, value]) => [name, value === null ? null : formatAssignment(name, value)] as const,
  );
  return mergeAssignments(content, new Map(lines));
}

/** This comment lists the variables that are copies of defaults, each with a hash of its line. */
const defaultsNote = /^#muster-defaults=(.*)\n/m;

/** Adds, updates and removes the copies of default variables. Variables that were set otherwise stay. */
export function withDefaultVariables(content: Buffer, defaults: Buffer): Buffer {
  const text = content.toString('latin1');
  const noted = defaultsNote.exec(text)?.[1]?.split(',') ?? [];
  const markOf = ([name, line]: readonly [string, string]): string =>
    `${name}:${hash('sha256', line).slice(0, 16)}`;
  const current = assignmentsByName(content);
  const copies = [...current].filter((each) => noted.includes(markOf(each))).map(([name]) => name);
  const wanted = [...assignmentsByName(defaults)].filter(
    ([name]) => !current.has(name) || copies.includes(name),
  );
  const marks = wanted.map(markOf);
  if (marks.join() === noted.join() && copies.length === marks.length) return content;

  const rest = Buffer.from(text.replace(defaultsNote, ''), 'latin1');
  const changes = new Map([...copies.map((name) => [name, null] as const), ...wanted]);
  const note = marks.length === 0 ? '' : `#muster-defaults=${marks.join()}\n`;
  return Buffer.concat([Buffer.from(note), mergeAssignments(rest, changes).content]);
}

/** Returns the text of each variable's assignment, sorted by name. */
function assignmentsByName(content: Buffer): Map<string, string> {
  const all = new Map(readEnvironmentAssignments(content).map((each) => [each.name, each]));
  return new Map(
    variableNamesIn(content).map((name) => {
      const { from, to } = all.get(name) ?? {};
      return [name, content.toString('utf8', from, to)];
    }),
  );
}

/** @param lines - the whole assignment of each variable, or null to remove it */
function mergeAssignments(
  content: Buffer,
  lines: ReadonlyMap<string, string | null>,
): { content: Buffer; differing: string[] } {
  const merged = replaceAssignments(content, lines);
  // The service's PORT is on the machine, and is not the one on which a container listens.
  const names = variableNamesIn(merged.content).filter((name) => name !== 'PORT');
  const flags = names.map((name) => `--env=${name}`).join(' ');
  const line = flags === '' ? null : formatAssignment(podmanFlagsVariable, flags);
  const withFlags = replaceAssignments(merged.content, new Map([[podmanFlagsVariable, line]]));
  return { content: withFlags.content, differing: merged.differing };
}

function replaceAssignments(
  content: Buffer,
  changes: ReadonlyMap<string, string | null>,
): { content: Buffer; differing: string[] } {
  // A line with "export" has no effect in systemd, and is replaced so that it can be repaired.
  const assignments = readEnvironmentAssignments(content).map((assignment) => ({
    ...assignment,
    name: assignment.name.replace(/^export[ \t]+/, ''),
  }));
  const current = new Map(
    assignments.map(({ name, from, to }) => [name, content.toString('utf8', from, to)]),
  );
  const differing = new Set<string>();
  // New lines come first, where an unclosed quote of the old text cannot swallow them.
  const pieces: Buffer[] = [];
  for (const [name, line] of changes) {
    if (line === (current.get(name) ?? null)) continue;
    differing.add(name);
    if (line !== null) pieces.push(Buffer.from(`${line}\n`));
  }
  let position = 0;
  for (const { from, to } of assignments.filter(({ name }) => differing.has(name))) {
    pieces.push(content.subarray(position, from));
    position = to + 1;
  }
  pieces.push(content.subarray(position));
  return { content: Buffer.concat(pieces), differing: [...differing].sort() };
}
