import type { PackageReport, UndoReport } from '@muster/core/model/package-updates';
import { toShortLine } from './short-line.ts';
import type { NetworkWarning, UndoRefusal, UndoStatus } from './undo/update-undo.ts';

const causes: Record<NonNullable<UndoStatus['cause']>, string> = {
  ordered: 'It was told to roll the update back.',
  interrupted: 'The installation was interrupted.',
  'boot-failed': 'It could not boot with the new packages.',
  'musterd-down': 'musterd did not run with the new packages.',
  'no-network': 'Nothing answered on its network with the new packages.',
  'cannot-join': 'It could not join the cluster with the new packages.',
  'no-space': 'It had no room for its old files, and has installed nothing.',
};

const refusals: Record<UndoRefusal['code'], string> = {
  'unsupported-system': 'its system is not supported',
  'separate-file-system': 'a part of its system is on another file system',
  'no-space': 'its disk has no room for the old files',
  'dpkg-unfinished': 'an earlier run of dpkg is unfinished',
  'keep-failed': 'it has failed to keep its old files',
  'dpkg-has-run': 'dpkg has run since the update',
  'files-damaged': 'the kept files are damaged',
  'sticky-program-ran': 'a unit with data has run its new program, which may have converted them',
  'unknown-boot-loader': 'its boot loader might not find the old kernel',
};

const warnings: Record<NetworkWarning, string> = {
  'misses-lost-network': 'a lost network is not noticed',
  'blames-outage': 'an outage of the other servers also causes a rollback',
};

export function describeNetworkWarning(code: NetworkWarning): string {
  return `${warnings[code] ?? code}, because no gateway or apt source answers on the cluster's network`;
}

export function describeUndoRefusal({ code, detail }: UndoRefusal): string {
  return `${refusals[code] ?? code}${detail ? ` (${toShortLine(detail)})` : ''}`;
}

/** Adds the state of the kept files. An update that was taken back never counts as installed. */
export function withUndoStatus(report: PackageReport, status: UndoStatus): PackageReport {
  const { state, cause, refusal, error, warning } = status;
  if (state === 'installing') return { ...report, state, undo: { state: 'kept' } };
  const undo: UndoReport = {
    state: state === 'unprotected' ? 'none' : state,
    ...(cause && { cause: causes[cause] ?? cause }),
    ...(cause === 'no-network' && { hasLostNetwork: true }),
    ...(refusal && { refusal: describeUndoRefusal(refusal) }),
    ...(warning && { warning: describeNetworkWarning(warning) }),
  };
  if (state === 'kept' && cause === 'boot-failed')
    return { ...report, state: 'failed', undo, error: 'the new system does not boot' };
  if (cause === 'no-space') return { ...report, undo, lacksRoomForUndo: true };
  if (state === 'unprotected' || state === 'kept') return { ...report, undo };
  const { error: _ofInstallation, ...rest } = report;
  if (state === 'undoing')
    return { ...rest, state: 'installing', undo, ...(error && { error: toShortLine(error) }) };
  return { ...rest, state: 'failed', undo, error: 'it was rolled back' };
}
