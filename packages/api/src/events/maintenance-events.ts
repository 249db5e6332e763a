import type { EventContent, MaintenanceEventType } from '@muster/protocol/schemas/event';
import { pickDefined, recordTransition, shortMachineId } from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

type Change = RecordChangeOf<'maintenance'>;
type Content = Pick<EventContent, 'time' | 'by' | 'reason' | 'text'> & {
  readonly type: MaintenanceEventType;
};

/** Returns null when nothing has changed for the machine, such as when it is cordoned again. */
export function maintenanceEvent(change: Change): EventContent | null {
  const content = rebootContent(change) ?? contentOf(change);
  if (content === null) return null;
  return {
    ...content,
    machine: change.machine,
    details: recordTransition(change, (each) => pickDefined(each, ['cordon', 'task'])),
  };
}

function contentOf({ machine, before, after }: Change): Content | null {
  const name = `machine ${shortMachineId(machine)}`;
  const { cordon, task } = after ?? {};
  if (task !== undefined && task.state !== before?.task?.state) {
    if (task.state === 'drained') {
      return { type: 'machine-drained', time: task.since, text: `${name} is drained` };
    }
    const { by } = task.origin;
    const text = `${name} is being drained for ${by}`;
    return { type: 'machine-draining', time: task.since, by, text };
  }
  // A removed record does not say who removed it.
  if ((cordon ?? task) === undefined && (before?.cordon ?? before?.task) !== undefined) {
    return { type: 'machine-uncordoned', text: `${name} takes new units again` };
  }
  if (cordon === undefined || before?.cordon !== undefined) return null;
  const { origin, reason = null } = cordon;
  const { by, at: time = null } = origin;
  const text = `${by} has cordoned ${name}${reason === null ? '' : `: ${reason}`}`;
  return { type: 'machine-cordoned', time, by, reason, text };
}

/** Describes the steps of a reboot, except its drain, which `contentOf` covers. */
function rebootContent({ machine, before, after }: Change): Content | null {
  const name = `machine ${shortMachineId(machine)}`;
  const [last, task] = [before?.task, after?.task].map((each) =>
    each?.type === 'reboot' ? each : undefined,
  );
  if (task === undefined) {
    if (last === undefined) return null;
    const text = `the reboot of ${name} ${last.state === 'checking' ? 'is over' : 'was canceled'}`;
    return { type: 'reboot-ended', text };
  }
  const { problem, state, since: time, origin } = task;
  if (problem !== undefined && problem !== last?.problem) {
    const text = `${name} has a problem: ${problem}`;
    return { type: 'reboot-problem', reason: problem, text };
  }
  if (state === last?.state || state === 'draining') return null;
  if (state === 'rebooting') return { type: 'reboot-permitted', time, text: `${name} may reboot` };
  if (state === 'checking')
    return { type: 'reboot-checking', time, text: `${name} has booted, and is checked` };
  const text = `${origin.by} has asked to reboot ${name}`;
  return { type: 'reboot-requested', time, by: origin.by, text };
}
