import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { manualPage } from '@muster/core/runtime/manual';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readTemplateFolder, templateFileMode } from './stack-templates.ts';

const folder = 'postgres';

/** These files belong to the user, so an update only adds those that are missing. */
const settingsFile = /(?:\/muster\.yaml|\/settings\.yaml|\/pgbackrest\.conf|\/staging\/.*)$/;

/** Writes all files of the replicated database or none. Returns the lines to print. */
export function createPostgresFolder(): string[] {
  let isOwn = false;
  try {
    mkdirSync(folder);
    isOwn = true;
    for (const [path, text] of readTemplateFolder(folder)) writeFile(path, text);
  } catch (cause) {
    if (isOwn) rmSync(folder, { recursive: true, force: true });
    if (describeFsError(cause).code !== 'EEXIST') throw writeError(cause);
    throw new CommandFailedError(
      `"${folder}" exists already, and nothing was written: --update renews its units and scripts`,
    );
  }
  return [
    `Wrote the project pg, a PostgreSQL on three machines, into the folder "${folder}". Next:`,
    '  musterctl setup HOST... --install patroni,python3-etcd,postgresql,pgbackrest,libnss-systemd',
    `  musterctl apply ${folder}`,
    `  ${folder}/set-url PROJECT    # gives an application its DATABASE_URL`,
    '',
    `For backups and a restore to any minute, see ${manualPage('docs/guides/postgresql.md')}`,
  ];
}

/** Replaces the units and scripts, and keeps their former texts. Returns the lines to print. */
export function updatePostgresFolder(now: Date): string[] {
  if (!existsSync(`${folder}/pg-db@.service`))
    throw new CommandFailedError(
      `${folder}/pg-db@.service is missing: run this beside the folder "${folder}", or without --update`,
    );
  const former = `${folder}/.replaced/${now.toISOString().replace(/[-:.]/g, '')}`;
  const lines: string[] = [];
  try {
    for (const [path, text] of readTemplateFolder(folder)) {
      const exists = existsSync(path);
      if (exists && (settingsFile.test(path) || readFileSync(path, 'utf8') === text)) continue;
      if (exists) moveFile(path, former + path.slice(folder.length));
      writeFile(path, text);
      lines.push(`${exists ? 'Replaced' : 'Added'} ${path}`);
    }
  } catch (cause) {
    throw writeError(cause);
  }
  if (lines.length === 0) return [`The folder "${folder}" is up to date.`];
  if (existsSync(former))
    lines.push(`The former files are in ${former}. Carry over any changes that you had made.`);
  return [...lines, 'Now apply the folder with all its overlays.'];
}

function writeFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: templateFileMode(text) });
}

function moveFile(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true });
  renameSync(from, to);
}

function writeError(cause: unknown): CommandFailedError {
  const message = `cannot write the folder "${folder}": ${describeFsError(cause).text}`;
  return new CommandFailedError(message, { cause });
}
