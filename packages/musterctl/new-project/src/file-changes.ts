import {
  chmodSync,
  existsSync,
  mkdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { hasNpmToken } from '@muster/files/sources/content-checks';
import { readIfPresent } from './application-files.ts';
import { hunksBetween, linesOf, mergeLines } from './merge-lines.ts';
import type { Hunk } from './merge-lines.ts';
import { findPinnedPackages, replacePin } from './node-pin.ts';
import {
  gitAttributes,
  gitAttributesPath,
  ignoreFilePath,
  isScriptPath,
  scriptChecksum,
} from './project-record.ts';
import type { ProjectRecord } from './project-record.ts';
import { fillStackTemplate, templateFileMode } from './stack-templates.ts';
import type { TemplateRequest } from './stack-templates.ts';

/** What is to happen to one file. */
export interface FileChange {
  readonly path: string;
  /** The new text, or null to remove the file. Without it, the file stays. */
  readonly text?: string | null;
  /** The lines that show the change. */
  readonly shown?: readonly string[];
  /** The lines that say what the user has to change by hand. */
  readonly conflict?: readonly string[];
  readonly note?: string;
}

/** Decides how the files get from the record's template to `template`. It writes nothing. */
export function planFileChanges(record: ProjectRecord, template: TemplateRequest): FileChange[] {
  const [base, next] = [fillStackTemplate(record.template), fillStackTemplate(template)];
  const projectPin = findPinnedPackages(readIfPresent('units/muster.yaml') ?? '');
  // A later version of muster can split a build script. The lines that ship the new files are new too.
  const newScripts = [...base.units.keys()]
    .filter((path) => isScriptPath(path) && !(path in record.scripts))
    .map((path) => `${path.slice('units/'.length)}:`);

  const paths = [...new Set([...next.units.keys(), ...base.units.keys()])];
  const changes = paths
    .filter((path) => !isScriptPath(path))
    .map((path) => {
      const own = readIfPresent(path);
      const pin = [...findPinnedPackages(own ?? ''), ...projectPin];
      const [before, after] = [base, next].map(({ units }) => {
        const text = units.get(path);
        return text && replacePin(text, pin);
      });
      const unknown = path === 'units/muster.yaml' ? newScripts : [];
      return changeOfFile(path, before && withoutLines(before, unknown), after, own);
    });

  const texts = changes.map(({ path, text }) => (text === undefined ? readIfPresent(path) : text));
  const scripts = [...next.units]
    .filter(([path]) => isScriptPath(path))
    .filter(([path]) => texts.some((text) => text?.includes(path.slice('units/'.length))))
    .map(([path, text]) => changeOfScript(path, text, record));
  const ignorePath = ignoreFilePath(template);
  const hasMoved = ignorePath !== ignoreFilePath(record.template);
  const ignore = changeOfIgnoreFile(ignorePath, hasMoved ? '' : base.ignore, next.ignore);
  return [...changes, ...scripts, ignore];
}

/** Returns the change that adds .gitattributes to a folder that 0.6.0 has stored without it. */
export function changeOfGitAttributes(): FileChange {
  const path = gitAttributesPath;
  return existsSync(path) ? { path } : created(path, gitAttributes);
}

function withoutLines(text: string, words: readonly string[]): string {
  const lines = text.split('\n').filter((line) => !words.some((word) => line.includes(word)));
  return lines.join('\n');
}

function created(path: string, text: string): FileChange {
  return { path, text, shown: [`+ ${path}`] };
}

function edited(path: string, own: string, text: string): FileChange {
  const hunks = hunksBetween(own, text);
  return hunks.length === 0 ? { path } : { path, text, shown: [`~ ${path}`, ...hunkLines(hunks)] };
}

function hunkLines(hunks: readonly Hunk[]): string[] {
  return hunks.flatMap(({ removed, added }) => [
    ...removed.map((line) => `    - ${line}`.trimEnd()),
    ...added.map((line) => `    + ${line}`.trimEnd()),
  ]);
}

function changeOfFile(
  path: string,
  base: string | undefined,
  next: string | undefined,
  own: string | null,
): FileChange {
  if (base === next) return { path };
  const isOwn = (text: string): boolean => own !== null && hunksBetween(own, text).length === 0;
  if (next === undefined) {
    if (own === null) return { path };
    if (!isOwn(base ?? '')) return { path, conflict: [`${path} has your edits: delete it`] };
    const note = `"musterctl apply --prune units" destroys the unit of ${path}.`;
    return { path, text: null, shown: [`- ${path}`], note };
  }
  if (base === undefined) {
    if (own === null) return created(path, next);
    if (isOwn(next)) return { path };
    const heading = `${path} exists already: rename it, or change these lines`;
    return { path, conflict: [heading, ...hunkLines(hunksBetween(own, next))] };
  }
  if (own === null) {
    if (!/-web@?\.\w+$/.test(path)) return { path, note: `${path} is gone, and stays so.` };
    const heading = `${path} is gone: change these lines in the unit that replaces it`;
    return { path, conflict: [heading, ...hunkLines(hunksBetween(base, next))] };
  }
  if (isOwn(base)) return edited(path, own, next);

  const { text, conflicts } = mergeLines(base, next, own);
  const change = edited(path, own, text);
  if (conflicts.length === 0) return change;
  const located = conflicts.flatMap((hunk) => {
    const section = linesOf(base).findLast((line, i) => i < hunk.start && line.startsWith('['));
    return [...(section ? [`    ${section}`] : []), ...hunkLines([hunk])];
  });
  return { ...change, conflict: [`${path} has your edits where this belongs:`, ...located] };
}

/** The lines of a script depend on each other, so it is replaced as a whole or not at all. */
function changeOfScript(path: string, text: string, record: ProjectRecord): FileChange {
  const own = readIfPresent(path);
  if (own === null) return created(path, text);
  const [ownSum, sum] = [own, text].map((each) => scriptChecksum(each, record.template.project));
  if (ownSum === sum) return { path };
  if (path.endsWith('/build-nextjs.sh') && mountsNextjsCache(record.template)) {
    const note = `${path} is kept, because the web server's unit is of version 0.6.0. For the current ones, move "units" away, run "musterctl new nextjs", and repeat your edits.`;
    return { path, note };
  }
  if (ownSum === record.scripts[path])
    return { path, text, shown: [`~ ${path} (the current version)`] };
  if (sum === record.scripts[path]) return { path };
  return {
    path,
    note: `${path} is kept, because it is edited or old. For the current one, move it away, and run "musterctl new --update".`,
  };
}

/** A web unit that 0.6.0 has stored needs a mount point that only its own build script creates. */
function mountsNextjsCache(template: TemplateRequest): boolean {
  const path = `units/${template.project}-web@.service`;
  const mounts = (text?: string | null) => /^TemporaryFileSystem=.*\.next\/cache/m.test(text ?? '');
  return mounts(readIfPresent(path)) && !mounts(fillStackTemplate(template).units.get(path));
}

function changeOfIgnoreFile(path: string, base = '', next = ''): FileChange {
  const own = readIfPresent(path);
  if (own === null) return base === '' && next !== '' ? created(path, next) : { path };
  const { text } = mergeLines(base, next, own);
  const npmrc = readIfPresent(join(dirname(path), '.npmrc'));
  const hasToken = npmrc !== null && hasNpmToken('.npmrc', Buffer.from(npmrc));
  const isSent = npmrc !== null && !hasToken && existsSync('units/scripts/build-node.sh');
  return edited(path, own, isSent ? text.replace(/^\.npmrc(?:\r?\n|$)/m, '') : text);
}

/** Writes in the given order. Each file is old or new as a whole, even if the process is killed. */
export function writeFileChanges(changes: readonly FileChange[]): void {
  for (const { path, text } of changes) {
    try {
      if (text === null) rmSync(path, { force: true });
      else if (text !== undefined) replaceFile(path, text);
    } catch (cause) {
      const message = `cannot write ${path} (${describeFsError(cause).text}): correct that, and run this again`;
      throw new CommandFailedError(message, { cause });
    }
  }
}

function replaceFile(path: string, text: string): void {
  const old = statSync(path, { throwIfNoEntry: false });
  const target = old === undefined ? path : realpathSync(path);
  const draft = join(dirname(target), `.${basename(target)}.tmp`);
  mkdirSync(dirname(target), { recursive: true });
  rmSync(draft, { force: true });
  writeFileSync(draft, text, { mode: templateFileMode(text), flag: 'wx' });
  if (old !== undefined) chmodSync(draft, old.mode);
  renameSync(draft, target);
}
