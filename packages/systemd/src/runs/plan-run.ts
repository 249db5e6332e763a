import { isDeepStrictEqual } from 'node:util';
import { confinedBackupProjectOf } from '@muster/core/confinement/backup-mark';
import { readConfinedMark } from '@muster/core/confinement/mark';
import { backupRepairRequest } from '@muster/core/data/backup-job';
import type { ContainerRuntime } from '@muster/core/interfaces/containers';
import { ExecRefusedError } from '@muster/core/interfaces/exec';
import type { ExecRequest } from '@muster/core/interfaces/exec';
import { confinedBuilderProjectOf } from '@muster/core/projects/builder-unit';
import { resolveImagePins } from '@muster/core/quadlet/pinned-images';
import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { lastOption, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { asArray, asString } from '../dbus/dbus-values.ts';
import { isGenerated } from '../files/generated-text.ts';
import { isLeaseBound } from '../files/lease-binding.ts';
import { readManagedUnitFile } from '../files/unit-files.ts';
import { containerExecServices } from './exec-in-container.ts';
import { quadletFileForExec, splitContainerServices } from './run-container.ts';
import type { SavedExecState } from './run-notes.ts';
import {
  deriveExecService,
  execHelperUnitName,
  leaseBindingOptions,
  execServiceName,
} from './run-services.ts';
import type { ExecServiceUnits } from './run-services.ts';
import type { ExecDependencies, ExecSystemdClient } from './run-units.ts';

export interface ExecPlanDependencies extends ExecDependencies {
  readonly containers: Pick<ContainerRuntime, 'generate'>;
  /** Returns the stored text of a container, with the paths that its files have here. */
  readonly quadletText: (unit: string, hash: string) => Promise<string>;
  /** Returns why the written file of a confined unit must not run here, or null. */
  readonly checkConfinedUnit: (
    unit: string,
    file: { hash: string; text: string },
  ) => Promise<string | null>;
}

/** The plan of one `musterctl run`. `services` is omitted if it starts an existing job. */
export interface ExecPlan {
  readonly note: SavedExecState;
  readonly services?: ExecServiceUnits;
}

/** The longest command. A unit file's line has at most 1 MiB, and quoting quadruples a byte. */
const maxCommandBytes = 200_000;
const maxNameLength = 250;

/** Returns an error message if the request is invalid on any machine, otherwise null. */
export function validateExecRequest(request: ExecRequest): string | null {
  const { id, unit, work, terminal, nohup } = request;
  if (!/^[0-9a-f]{8,32}$/.test(id)) return 'the id of a run has 8 to 32 digits of 0-9a-f';
  if (!/^[\w:.@\\-]+\.[a-z]+$/.test(unit) || /@\.[a-z]+$/.test(unit))
    return `${JSON.stringify(unit)} is not the name of a unit or an instance`;
  if (terminal !== undefined && (nohup === true || work.type === 'job'))
    return 'a job or a run with --nohup cannot have a terminal';
  if (!('words' in work)) return null;
  const line = work.words.join(' ');
  if (!work.words[0]) return 'the command is empty: name a program';
  if (line.includes('\0')) return 'an argument has a NUL byte: pass such data as input';
  if (Buffer.byteLength(line) <= maxCommandBytes) return null;
  return `the command has more than ${maxCommandBytes} bytes: pass the data as input`;
}

/**
 * Works out what a request runs, from the unit's file on this machine. It changes nothing.
 * @param tag - makes the name of the copy unique
 */
export async function planExec(
  parts: ExecPlanDependencies,
  request: ExecRequest,
  tag: string,
): Promise<ExecPlan> {
  const { units } = parts;
  const isTimer = parseUnitName(request.unit).type === 'timer';
  const named = ownFile(units, request.unit);
  const unit = (isTimer ? unitFactsOf(request.unit, named.text).triggered : null) ?? request.unit;
  if (parseUnitName(unit).type !== 'service')
    refuse(`${unit} has no command: name a service or a timer`);
  const { hash, text: written } = isTimer ? ownFile(units, unit) : named;
  if (confinedBackupProjectOf(written) !== null) assertOnlyBackup(unit, written, request);
  const project = readConfinedMark(written)?.project ?? confinedBuilderProjectOf(unit, written);
  if ((readConfinedMark(named.text)?.project ?? project) !== project)
    refuse(`${unit} is not sandboxed like its timer: apply the project again`);
  if (project !== null) {
    const problem = await parts.checkConfinedUnit(unit, { hash, text: written });
    if (problem !== null) refuse(`${unit} cannot run here: ${problem}`);
  }
  const common = { unit: request.unit, ...(project && { project }) };
  if (request.work.type === 'job') {
    await checkJob(units, unit, { text: written, isTimer });
    // Record the last invocation, so that a later musterd does not mistake its result for this
    // run's.
    const before = await units.invocation(unit);
    return { note: { ...common, kind: 'job', service: unit, credentials: [], before } };
  }
  const text = isGenerated(written) ? await parts.quadletText(unit, hash) : written;
  const service = execServiceName(unit, tag);
  if (execHelperUnitName(service, 'terminal').length > maxNameLength)
    refuse(`the name of ${unit} leaves no room for that of a copy: choose a shorter instance`);
  const kind = request.nohup ? 'nohup' : 'attached';
  if (request.work.type === 'exec') {
    const command = { ...request, unit, text, service, words: request.work.words };
    const services = await containerExecServices(parts, command);
    return { note: { ...common, service, kind, credentials: [] }, services };
  }
  const services = await derive(parts, request, { unit, hash, text, service });
  const lease = isLeaseBound(unit, text) ? leaseBindingOptions(unit, parts.directory) : [];
  const credentials = unitFactsOf(unit, text).credentials.map(({ name }) => name);
  return {
    note: { ...common, service, kind, credentials },
    services: { ...services, copy: { options: [...services.copy.options, ...lease] } },
  };
}

/**
 * The job runs as root with the storage's keys, and deployers can start it. Only the machine can
 * check this, because an apply may give the name another file after the API has admitted the caller.
 */
function assertOnlyBackup(job: string, text: string, { work }: ExecRequest): void {
  if (work.type === 'job') return;
  const [unit = ''] = unitFactsOf(job, text).machineOf;
  const repairs = [true, false].map((forgets) => backupRepairRequest(unit, forgets));
  if (work.type === 'command' && repairs.some((words) => isDeepStrictEqual(words, work.words)))
    return;
  refuse(`${job} has the keys of the backup storage, so it takes no command: run that in ${unit}`);
}

async function derive(
  { units, containers }: ExecPlanDependencies,
  request: ExecRequest,
  { unit, hash, text, service }: Record<'unit' | 'hash' | 'text' | 'service', string>,
): Promise<ExecServiceUnits> {
  const file = resolveImagePins(parseUnitFile(text));
  const read = (property: string): Promise<string> => units.ofService(unit, property);
  const [user, slice] = await Promise.all([read('User'), read('Slice')]);
  const original = { unit, file, user, slice };
  const type = quadletTypeIn(file);
  if (type === null) {
    const copy = deriveExecService(original, request);
    if (lastOption(copy, 'Service', 'ExecStart') === null) refuse(`${unit} has no ExecStart=`);
    return { copy };
  }
  if (type !== 'container') refuse(`${unit} comes from a .${type} file: name a container`);
  const source = serializeUnitFile(quadletFileForExec(original, request, service));
  const generated = await containers.generate({ unit: service, hash, text: source });
  return splitContainerServices(parseUnitFile(generated), request, service);
}

async function checkJob(
  units: ExecSystemdClient,
  unit: string,
  { text, isTimer }: { readonly text: string; readonly isTimer: boolean },
): Promise<void> {
  const { isOnce, isOneshot } = unitFactsOf(unit, text);
  if (isOnce) refuse(`${unit} has Once=yes: musterctl restart ${unit} runs it again`);
  const triggers = asArray(await units.ofUnit(unit, 'TriggeredBy')).map(asString);
  if (!isOneshot && !isTimer && !triggers.some((name) => parseUnitName(name).type === 'timer'))
    refuse(`${unit} is neither a oneshot nor the job of a timer: name a command after --`);
  if ((await units.phase(unit)) === 'exited')
    refuse(`${unit} has RemainAfterExit=yes and is still active: musterctl stop ${unit} first`);
}

function ownFile(units: ExecSystemdClient, unit: string): { hash: string; text: string } {
  const file = readManagedUnitFile(units.pathOf(unit));
  if (file !== null) return file;
  throw new ExecRefusedError('not-here', `${unit} is not loaded on this machine: load it first`);
}

function refuse(message: string): never {
  throw new ExecRefusedError('not-runnable', message);
}
