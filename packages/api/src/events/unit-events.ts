import type { RemovalAuditEntry } from '@muster/core/interfaces/history';
import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { processActivityOf } from '@muster/core/status/activity';
import {
  healthCheckNote,
  describeCrash,
  endStatusText,
  describeFlapping,
} from '@muster/core/status/failure-phrases';
import { escapeControls } from '@muster/core/text/printable';
import { eventFields } from '@muster/protocol/schemas/event';
import type { EventContent } from '@muster/protocol/schemas/event';
import {
  pickDefined,
  recordTransition,
  shortHash,
  shortMachineId,
} from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

/** The other changes of an etcd transaction that are needed to explain a single change. */
export interface EventTxnContext {
  readonly audit: readonly RemovalAuditEntry[];
  /** Machines whose presence record was deleted. */
  readonly goneMachines: ReadonlySet<string>;
}

/** Returns null when nothing has changed that a user can request. */
export function unitEvent(
  change: RecordChangeOf<'unit'>,
  { audit }: EventTxnContext,
): EventContent | null {
  const { unit, before, after } = change;
  const details = recordTransition(change, (each) => pickDefined(each, eventFields.unit));
  const common = { unit, details };
  if (after === null) {
    const destroyed = audit.filter((each) => each.type === 'destroyed');
    const origin = destroyed.find((each) => each.unit === unit)?.origin;
    const by = origin?.by ?? null;
    const text = sentence(`${unit} was destroyed`, [], by);
    return { ...common, type: 'unit-destroyed', time: origin?.at ?? null, by, text };
  }
  const { by, at: time = null } = after.origin;
  if (before === null) {
    const desired = after.desiredState === 'inactive' ? [] : [`to be ${after.desiredState}`];
    const text = sentence(`${unit} was submitted${desired.length > 0 ? ',' : ''}`, desired, by);
    return { ...common, type: 'unit-submitted', time, by, text };
  }
  if (details.changed.length === 0) return null;
  const machines = machineRequests(before, after);
  const text = sentence(`${unit}:`, requestPhrases(before, after, machines), by);
  const [only, ...others] = machines;
  const machine = only !== undefined && others.length === 0 ? only.machine : null;
  return { ...common, type: 'unit-changed', time, by, machine, text };
}

interface MachineRequest {
  readonly machine: string;
  readonly what: 'restart' | 'start';
}

/** Returns the machines for which a restart or start was requested separately. */
function machineRequests(before: Unit, after: Unit): MachineRequest[] {
  const requests: MachineRequest[] = [];
  for (const [machine, now] of Object.entries(after.perMachine ?? {})) {
    const then = before.perMachine?.[machine] ?? { restarts: 0, starts: 0 };
    if (now.restarts > then.restarts) requests.push({ machine, what: 'restart' });
    else if (now.starts > then.starts) requests.push({ machine, what: 'start' });
  }
  return requests.sort((a, b) => (a.machine < b.machine ? -1 : 1));
}

function requestPhrases(before: Unit, after: Unit, machines: readonly MachineRequest[]): string[] {
  const counted = requestByCounter(before, after);
  return [
    ...contentPhrase(before, after),
    ...desiredStatePhrase(before, after),
    ...(counted === null ? [] : [`${counted} asked for`]),
    ...machines.map(({ machine, what }) => `${what} asked for on ${shortMachineId(machine)}`),
  ];
}

type CountedRequest = Pick<Unit, 'desiredState' | 'restarts'>;

/**
 * Returns what an increase of `restarts` requests. Null if there is no increase, or if it is a stop
 * that the new desired state implies.
 */
function requestByCounter(
  before: CountedRequest,
  after: CountedRequest,
): 'restart' | 'stop' | null {
  if (after.restarts <= before.restarts) return null;
  if (after.desiredState === 'launched') return 'restart';
  return after.desiredState === before.desiredState ? 'stop' : null;
}

function desiredStatePhrase(before: CountedRequest, after: CountedRequest): string[] {
  if (before.desiredState === after.desiredState) return [];
  return [`to be ${after.desiredState} (was ${before.desiredState})`];
}

function contentPhrase(before: { hash: string }, after: { hash: string }): string[] {
  if (before.hash === after.hash) return [];
  return [`other content ${shortHash(after.hash)} (was ${shortHash(before.hash)})`];
}

/** Returns null when only fields have changed that events do not report. */
export function assignmentEvent(
  change: RecordChangeOf<'assignment'>,
  { audit }: EventTxnContext,
): EventContent | null {
  const { unit, machine, before, after } = change;
  const details = recordTransition(change, (each) => pickDefined(each, eventFields.assignment));
  const common = { unit, machine, details };
  const place = shortMachineId(machine);
  if (after === null) {
    const withdrawals = audit.filter((each) => each.type === 'withdrawn');
    const withdrawn = withdrawals.find((each) => each.unit === unit && each.machine === machine);
    const reason = withdrawn?.reason ?? null;
    const text = withReason(`${unit} is taken off ${place}`, reason);
    return { ...common, type: 'unit-withdrawn', time: withdrawn?.at ?? null, reason, text };
  }
  const { reason, at: time = null } = after;
  if (before === null) {
    const as = after.role === 'holder' ? '' : ` as ${after.role}`;
    const text = withReason(`${unit} goes to ${place}${as}`, reason);
    return { ...common, type: 'unit-assigned', time, reason, text };
  }
  if (details.changed.length === 0) return null;
  const what = reassignmentPhrases(before, after);
  const isMove = before.role !== after.role || beginsLeaving(before, after);
  const description = `${unit} on ${place}: ${what.join(', ')}`;
  return {
    ...common,
    type: 'unit-reassigned',
    time,
    // After other changes `reason` still explains why the unit is on this machine, not the change.
    reason: isMove ? reason : null,
    text: isMove ? withReason(description, reason) : description,
  };
}

function beginsLeaving(before: Assignment, after: Assignment): boolean {
  return after.isLeaving === true && before.isLeaving !== true;
}

function reassignmentPhrases(before: Assignment, after: Assignment): string[] {
  if (beginsLeaving(before, after)) return ['has to end there first'];
  const counted = requestByCounter(before, after);
  const what = [
    ...(before.role === after.role ? [] : [`now ${after.role} (was ${before.role})`]),
    ...contentPhrase(before, after),
    ...desiredStatePhrase(before, after),
    ...(counted === null ? [] : [counted === 'stop' ? 'to be stopped' : 'to be restarted']),
    ...((after.starts ?? 0) > (before.starts ?? 0) ? ['to be started where it is down'] : []),
  ];
  return what.length > 0 ? what : ['the unit was created again'];
}

/** Returns null if neither systemd's state nor the result of the health check has changed. */
export function unitStateEvent(
  change: RecordChangeOf<'state'>,
  { goneMachines }: EventTxnContext,
): EventContent | null {
  const { unit, machine, before, after } = change;
  const details = recordTransition(change, (each) => pickDefined(each, eventFields.state));
  const common = { type: 'unit-state' as const, unit, machine, details };
  const place = `${unit} on ${shortMachineId(machine)}`;
  if (after === null) {
    const was = before === null ? '' : ` (was ${before.activeState})`;
    const reason = goneMachines.has(machine) ? 'the machine is gone' : null;
    const what = reason === null ? 'no longer there' : `not known any more, ${reason}`;
    return { ...common, reason, text: `${place}: ${what}${was}` };
  }
  if (after.cutsRequests === true && before?.cutsRequests !== true) {
    const reason = 'its wait for open requests has run out';
    const text = `${place}: is stopped, because ${reason}`;
    return { ...common, type: 'requests-cut', time: after.since, reason, text };
  }
  const [was, is] = [before?.check?.status, after.check?.status];
  if (is === 'failing' && was !== is) {
    const reason = healthCheckNote(after);
    return { ...common, type: 'unit-unhealthy', reason, text: `${place}: ${reason}` };
  }
  if (before !== null && !isUnitChange(before, after)) {
    if (is !== 'passing' || was === is || was === undefined) return null;
    const text = `${place}: passes its check${was === 'failing' ? ' again' : ''}`;
    return { ...common, type: 'unit-healthy', text };
  }
  const crash = details.changed.includes('crash') ? after.crash : undefined;
  const reason =
    after.problem ??
    endStatusText(after) ??
    describeFlapping(after) ??
    (crash === undefined ? healthCheckNote(after) : describeCrash(unit, crash));
  const hasBegun = before === null || before.since !== after.since;
  const text = withReason(`${place}: ${describeStateChange(before, after)}`, reason);
  return { ...common, time: hasBegun ? after.since : null, reason, text };
}

/** Whether the unit itself has changed, and muster has not just learned a result or id late. */
function isUnitChange(before: UnitState, after: UnitState): boolean {
  return (
    describeState(before) !== describeState(after) ||
    before.problem !== after.problem ||
    before.hash !== after.hash ||
    endStatusText(before) !== endStatusText(after) ||
    (before.flapping === undefined) !== (after.flapping === undefined) ||
    ranAgain(before, after)
  );
}

function ranAgain(before: UnitState, after: UnitState): boolean {
  const then = before.invocationId;
  return then !== null && after.invocationId !== null && then !== after.invocationId;
}

function describeStateChange(before: UnitState | null, after: UnitState): string {
  const now = describeState(after);
  if (before === null) return now;
  const was = describeState(before) === now ? '' : `, was ${describeState(before)}`;
  const again = ranAgain(before, after) && processActivityOf(before) === processActivityOf(after);
  const content = contentPhrase(before, after).map((phrase) => `, ${phrase}`);
  return `${now}${was}${again ? ', ran again' : ''}${content.join('')}`;
}

function describeState({ loadState, activeState, subState }: UnitState): string {
  const load = loadState === 'loaded' ? '' : `${loadState}, `;
  return `${load}${activeState} (${subState})`;
}

function sentence(subject: string, phrases: readonly string[], by: string | null): string {
  const whose = by === null ? [] : [`by ${by}`];
  const rest = [...phrases, ...whose];
  return rest.length === 0 ? subject : `${subject} ${rest.join(', ')}`;
}

function withReason(text: string, reason: string | null): string {
  return reason === null ? text : `${text}: ${reason}`;
}

export function runCommandEvent(entries: readonly RemovalAuditEntry[]): EventContent | null {
  const run = entries.find((entry) => entry.type === 'run');
  if (run === undefined) return null;
  const { id, unit, machine, program } = run;
  const { by, at: time = null } = run.origin;
  const text = `${by} runs ${program === null ? unit : `${escapeControls(program)} in a copy of ${unit}`}`;
  const details = { id, program };
  return { type: 'run-begun', time, unit, machine, by, text, details };
}
