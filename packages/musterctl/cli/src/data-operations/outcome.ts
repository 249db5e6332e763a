import { dataOperationCommand, otherSnapshotAdvice } from '@muster/core/model/data-operation';
import type { DataOperationState } from '@muster/core/model/data-operation';
import { escapeControls } from '@muster/core/text/printable';
import { formatByteSize } from '@muster/cli-base/output/plain-text';

export interface DataRequest extends Pick<
  DataOperationState,
  'kind' | 'unit' | 'to' | 'source' | 'isPartial' | 'isUndo' | 'original'
> {
  readonly snapshot?: string;
  readonly nameOf: (id: string) => string;
  /** The value of --timeout. It limits each wait for the cluster, but not the copying. */
  readonly timeout?: number | undefined;
  /** False to return as soon as the data are in place and the units are launched. */
  readonly waitForStart?: boolean | undefined;
}

/** How an operation has ended, whether the leader or this process has carried it out. */
export interface DataOutcome {
  readonly state: Pick<DataOperationState, 'phase' | 'from' | 'units' | 'oldData'>;
  /** The units that were launched at the end, also after a failure. */
  readonly launched: readonly string[];
  readonly revision: number;
  readonly error?: Error | undefined;
  readonly ranInClient?: true;
}

export function progressText({ kind, to, nameOf }: DataRequest, bytes: number): string {
  return `${formatByteSize(bytes)} ${kind === 'move' ? `sent to ${nameOf(to)}` : 'written'}`;
}

/** @param isUndone - whether the operation has ended with the data where they were before */
export function failureText({ kind, unit }: DataRequest, error: string, isUndone: boolean): string {
  const lines = error.split('\n');
  if (kind === 'move' && isUndone)
    lines.push(`  ${unit} has not moved. "musterctl status" shows what to do if it is down.`);
  return lines.map(escapeControls).join('\n');
}

/** @param endCommand - ends the operation without finishing it */
export function unfinishedText(
  request: DataRequest,
  launched: readonly string[],
  endCommand: string,
): string {
  const command = dataOperationCommand(request, request.nameOf(request.to));
  if (request.kind === 'restore') {
    const stopped = `the units stay stopped until "${command}" succeeds`;
    if (request.isUndo || request.snapshot === 'empty') return stopped;
    return `${stopped}\n  ${escapeControls(otherSnapshotAdvice(request))}`;
  }
  const start = launched.length === 0 ? '' : `; musterctl start ${launched.join(' ')}`;
  return [
    `the move of ${request.unit} is unfinished`,
    `To finish it: ${command}`,
    `To end it as it is: ${endCommand}${start}`,
    'The units then stay where musterctl list-units shows them, and no copy is removed.',
  ]
    .map(escapeControls)
    .join('\n  ');
}
