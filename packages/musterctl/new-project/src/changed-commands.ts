import { posix } from 'node:path';
import { sourcesWithDigests } from '@muster/core/files/bundle-lines';
import { recordVersion } from '@muster/core/model/releases';
import { messageOf, tryOrNull } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { escapeControls } from '@muster/core/text/printable';
import { lastOption } from '@muster/core/unit-file/parser';
import type { FileSystemReader } from '@muster/project-files/directory/file-tree';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { readBundleFiles } from '@muster/artifacts/file-changes/read-changes';
import {
  folderReader,
  procfileOthersInput,
  procfileWebInput,
  readCommandInputs,
  recordFileName,
  scriptInput,
  updateRemedy,
} from './application-inputs.ts';
import { isWorkerType, readProcfile } from './procfile.ts';
import type { ProjectRecord } from './project-record.ts';

type Client = ReturnType<CommandContext['connect']>;
type ReadCommand = (inputs: ReadonlyMap<string, string | null>) => string | null;

/** Django's template has the first line if the application names no server. 0.7.0 wrote the second. */
const djangoDefaults = ['[${MUSTER_LISTEN_HOST}]', '0.0.0.0'].map(
  (host) =>
    `env python3 -m gunicorn --bind ${host}:\${PORT} --workers 2 --threads 4 \${DJANGO_PACKAGE}.wsgi`,
);

/** A command of the application that differs from the one that `new` has copied into a unit. */
interface ChangedCommand {
  readonly label: string;
  /** The values of `ExecStart=` that `new` may have made of the old command. */
  readonly generated: readonly unknown[];
  readonly howToKeep: string;
  /** Whether the deployed application, with these inputs, has another command than the folder. */
  readonly differsFrom: (deployed: ReadonlyMap<string, string>) => boolean;
}

interface Deployment {
  readonly paths: readonly string[];
  readonly tree: FileSystemReader;
  readonly units: readonly DirectoryUnit[];
  /** The environment's prefix for the names of the units. */
  readonly prefix: string;
}

/**
 * Refuses a deploy in which the application has a new command, while a unit still has the one that
 * `new` has copied. A difference that is deployed already is left to `staleUnitsWarnings`.
 * @throws {CommandFailedError}
 */
export async function assertCommandsFollowed(
  client: Client,
  { paths, tree, units, prefix }: Deployment,
): Promise<void> {
  for (const path of paths) {
    // `staleUnitsWarnings` reports a record or an application that cannot be read.
    const found = tryOrNull(() => findChangedCommands(tree, path));
    if (found === null) continue;
    for (const { label, generated, howToKeep, differsFrom } of found.commands) {
      const unit = units.find((each) =>
        generated.includes(lastOption(each, 'Service', 'ExecStart') ?? ''),
      );
      if (unit === undefined) continue;
      const remedy = `${updateRemedy(path)}. To keep the old command, ${howToKeep}`;
      const deployed = await readDeployedInputs(client, prefix + unit.name, found.values).catch(
        (cause: unknown) => {
          const message = `cannot tell whether ${label} has changed since the last revision (${messageOf(cause)}): ${remedy}`;
          throw new CommandFailedError(escapeControls(message), { cause });
        },
      );
      if (deployed === null || !differsFrom(deployed)) continue;
      const message = `${label} has changed, but ${unit.name} would run the old command: ${remedy}`;
      throw new CommandFailedError(escapeControls(message));
    }
  }
}

function findChangedCommands(tree: FileSystemReader, path: string) {
  const record: ProjectRecord = JSON.parse(folderReader(tree, path)(recordFileName) ?? '');
  const { request, template } = record;
  const recorded = new Map(Object.entries(record.inputs));
  const current = readCommandInputs(folderReader(tree, `${path}/..`));
  const commands: ChangedCommand[] = [];
  const add = (read: ReadCommand, command: Omit<ChangedCommand, 'differsFrom'>): void => {
    // If the upload lacks a command that `new` has seen, .musterignore may have left its file out.
    const differsFrom = (deployed: ReadonlyMap<string, string>): boolean =>
      read(deployed) !== read(current) && (read(deployed) !== null || read(recorded) === null);
    if (read(recorded) !== read(current)) commands.push({ ...command, differsFrom });
  };

  const startInputs = [procfileWebInput, scriptInput('start:prod'), scriptInput('start')];
  for (const label of request.start === undefined ? startInputs : []) {
    const howToKeep = `run "musterctl new --start 'COMMAND'" with it`;
    const { start } = template.values;
    const command = { label, generated: start === undefined ? djangoDefaults : [start], howToKeep };
    if (recorded.has(label)) add((inputs) => inputs.get(label) ?? null, command);
  }
  const processesOf = (inputs: ReadonlyMap<string, string | null>) =>
    readProcfile(inputs.get(procfileOthersInput) ?? '');
  for (const type of processesOf(recorded).keys()) {
    const isMigration = type === 'release' && request.migrate === undefined;
    if (!processesOf(current).has(type) || !(isMigration || isWorkerType(type))) continue;
    add((inputs) => processesOf(inputs).get(type) ?? null, {
      label: `"${type}" of the Procfile`,
      generated: isMigration ? [template.values['migrate']] : template.workers,
      howToKeep: 'run that too, and then restore the line ExecStart=',
    });
  }
  return { commands, values: template.values };
}

/**
 * Reads the commands of the application that a stored unit has. It returns null if there is nothing
 * to compare with: the unit is new or lacks the application's folder, or the upgrade is unfinished.
 */
async function readDeployedInputs(
  cluster: Client,
  unit: string,
  { root, member }: ProjectRecord['template']['values'],
): Promise<Map<string, string> | null> {
  const file = await cluster.unit(unit);
  const folder = (file && sourcesWithDigests(file))?.find(({ source }) => source === root);
  if (folder === undefined || !(await isClusterUpgraded(cluster))) return null;
  const signal = AbortSignal.timeout(60_000);
  const manifest = await cluster.bundleManifest(folder.digest, signal);
  const pathOf = (name: string): string => posix.join(`.${String(member ?? '')}`, name);
  const wanted = ['Procfile', 'package.json'].map(pathOf);
  const present = manifest.entries.filter(
    ({ path, type }) => type === 'file' && wanted.includes(path),
  );
  const paths = new Set(present.map(({ path }) => path));
  const files = await readBundleFiles(manifest, paths, { local: new Map(), cluster, signal });
  if (files.size < paths.size) throw new Error(`the files of ${unit} cannot be read`);
  return readCommandInputs((name) => {
    const content = files.get(pathOf(name));
    return content === undefined ? null : decodeLeniently(content);
  });
}

/** The previous release does not report what an upgrade waits for, so its number is checked first. */
async function isClusterUpgraded(client: Client): Promise<boolean> {
  if (((await client.version()).recordVersion ?? 0) < recordVersion) return false;
  return (await client.problems()).upgradeWaitsFor === undefined;
}
