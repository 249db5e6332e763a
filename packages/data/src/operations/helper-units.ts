import { dataRestoreHelperPrefix } from '@muster/core/data/backup-job';
import type { DataOperationState } from '@muster/core/model/data-operation';
import { dataMoveHelperPrefix } from '@muster/core/model/pin';
import { downloadSlice } from '@muster/core/recovery/restore';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { optionValues } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { StoredUnitFile } from './host.ts';
import { initialState } from './state.ts';

type Subject = Pick<DataOperationState, 'kind' | 'unit'>;

/**
 * Returns the file of a helper: a loaded service that is never started. The steps run as root with
 * its settings, like commands of `musterctl run`. A restore has one for each machine, and only
 * that of its target gets the repository's secret.
 */
export function helperFile(
  { kind, to }: Pick<DataOperationState, 'kind' | 'to'>,
  secret: string,
  machine = to,
): string {
  const lines = [
    '[Unit]',
    `Description=Helper of musterctl ${kind === 'move' ? 'move' : 'data'}`,
    '[Service]',
    'ExecStart=/bin/true',
  ];
  if (kind === 'move') lines.push('[X-Fleet]', 'Global=true');
  else {
    lines.push('Type=oneshot', `Slice=${downloadSlice}`);
    if (machine === to) lines.push(`EnvironmentFile=-/run/credstore/${secret}`);
    lines.push('[X-Fleet]', `MachineID=${machine}`);
  }
  return `${lines.join('\n')}\n`;
}

/**
 * If musterctl carries out an operation itself, it keeps the state in the file of this helper.
 * The name and format must stay, because any musterctl since 0.4.0 may have stored such a helper.
 */
export function clientHelperName({ kind, unit }: Subject): string {
  const prefix = kind === 'move' ? dataMoveHelperPrefix : dataRestoreHelperPrefix;
  return `${prefix}${parseUnitName(unit).stem.replace('@', ':')}.service`;
}

export function clientHelperFile(state: DataOperationState, secret: string): string {
  const { unit, id, from, to, snapshot, phase, units, launched, loaded, paths } = state;
  const hasStopped = phase !== 'copying';
  const lines = (key: string, values: readonly string[]) => values.map((each) => `${key}=${each}`);
  const section: string[] = [];
  if (state.kind === 'move') {
    section.push('[X-Move]', `Id=${id}`, `From=${from}`, `To=${to}`);
    if (hasStopped) section.push(...lines('Unit', units), ...lines('Path', paths));
  } else {
    section.push('[X-Restore]', `Unit=${unit}`, ...lines('Loaded', loaded));
    if (hasStopped) section.push(`Snapshot=${snapshot}`);
    if (phase === 'starting') section.push('Installed=yes');
  }
  section.push(...lines('Launched', launched));
  return `${helperFile(state, secret)}${section.join('\n')}\n`;
}

/** @throws {CommandFailedError} if the unit is not a helper, but belongs to the user */
export function parseClientHelper(
  { kind, unit }: Subject,
  helper: StoredUnitFile,
  name = clientHelperName({ kind, unit }),
): DataOperationState {
  const state = kind === 'move' ? parseMove(unit, helper) : parseRestore(unit, helper);
  if (state !== null && helper.project === undefined) return state;
  throw new CommandFailedError(`the ${kind} needs the name ${name}: rename that unit`);
}

function parseMove(unit: string, helper: StoredUnitFile): DataOperationState | null {
  const all = (key: string): string[] => optionValues(helper, 'X-Move', key);
  const [[id], [from], [to]] = [all('Id'), all('From'), all('To')];
  if (id === undefined || from === undefined || to === undefined) return null;
  const state = initialState({ kind: 'move', unit, from, to, units: all('Unit') }, 0);
  // The file does not say whether the pin has been asked to move.
  const phase = state.units.length === 0 ? 'copying' : 'switching';
  return { ...state, id, phase, launched: all('Launched'), paths: all('Path') };
}

function parseRestore(unit: string, helper: StoredUnitFile): DataOperationState | null {
  const all = (key: string): string[] => optionValues(helper, 'X-Restore', key);
  const [to] = optionValues(helper, 'X-Fleet', 'MachineID');
  if (to === undefined || all('Unit').length === 0) return null;
  const [snapshot] = all('Snapshot');
  const state = initialState({ kind: 'restore', unit, to, snapshot, units: [unit] }, 0);
  if (snapshot === undefined) return state;
  const phase = all('Installed').length > 0 ? 'starting' : 'stopped';
  return { ...state, phase, launched: all('Launched'), loaded: all('Loaded') };
}
