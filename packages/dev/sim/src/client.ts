import { writeUnits } from '@muster/control/units/write-units';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { bumpRestartCounter } from '@muster/core/model/restart-counters';
import type { Unit } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import type { Directory } from './changes/directory.ts';
import { isProjectRequest, requestForProject } from './changes/project-requests.ts';
import type { LastRequests } from './checks/last-requests.ts';
import type { SimMachine } from './cluster/machine.ts';
import { isMachineRequest, requestForMachine } from './machine-requests.ts';
import type { Operation } from './plan.ts';
import type { Repertoire } from './specs.ts';
import type { Say } from './trace.ts';

const regions = ['eu', 'us'];
/** Answers that confirm that the request is stored, or was stored already. */
const stored = ['written', 'updated', 'created', 'unchanged'];

interface ClientOptions {
  readonly machines: readonly SimMachine[];
  readonly repertoire: Repertoire;
  readonly directory: Directory;
  readonly requests: LastRequests;
  readonly clock: Clock;
  readonly say: Say;
  readonly count: (what: string) => void;
}

/**
 * Makes one request through the registry of a machine, as its API does. A positive answer confirms
 * the request in `requests`. The checker itself looks only at the store.
 */
export async function sendRequest(
  operation: Operation,
  { machines, repertoire, directory, requests, clock, say, count }: ClientOptions,
): Promise<void> {
  const via = machines[operation.via];
  const registry = via?.registry;
  if (via === undefined || registry == null) return;
  const { type } = operation;
  const unit = directory.nameOf(operation.unit);
  if (isProjectRequest(operation)) {
    const text = `${type} ${unit} v${operation.version}`;
    say('client', `request to ${via.id}: ${text}`);
    const answer = await requestForProject(
      operation,
      { units: registry.units, clock },
      directory,
    ).then((result) => {
      if (result !== null) count(`requests that changed the project: ${type}`);
      return result ?? 'unchanged';
    }, String);
    return say('client', `answer of ${via.id}: ${text}: ${answer}`);
  }
  if (isMachineRequest(type)) {
    const machine = machines[operation.machine]?.id ?? '';
    const about = { move: `${unit} to ${machine}`, rebalance: 'the cluster' };
    const text = `${type} ${type === 'move' || type === 'rebalance' ? about[type] : machine}`;
    say('client', `request to ${via.id}: ${text}`);
    const answer = await requestForMachine(
      type,
      { units: registry.units, clock },
      { unit, machine },
    ).catch(String);
    say('client', `answer of ${via.id}: ${text}: ${answer}`);
    return;
  }
  const text =
    type === 'set' ? `${unit} ${operation.desiredState} v${operation.version}` : `${type} ${unit}`;
  say('client', `request to ${via.id}: ${text}`);
  const confirm = requests.begin(
    unit,
    type === 'restart' ? 'start' : type === 'stop' || type === 'start' ? type : 'other',
  );
  try {
    const answer = await write({ ...operation, unit }, via, repertoire);
    if (stored.includes(answer)) confirm();
    say('client', `answer of ${via.id}: ${text}: ${answer}`);
  } catch (error) {
    say('client', `answer of ${via.id}: ${text}: ${String(error)}`);
  }
}

async function write(
  operation: Operation,
  via: SimMachine,
  repertoire: Repertoire,
): Promise<string> {
  const { registry } = via;
  if (registry === null) return 'it is gone';
  const { units } = registry;
  const { type, unit, version } = operation;
  if (type === 'start' || type === 'stop') return useVerb(units, unit, type);
  if (type === 'scale') return request(units, { name: unit, desiredState: 'launched' });
  if (type === 'metadata') {
    const metadata = { region: regions[version] ?? null };
    const snapshot = (await units.cluster()).snapshot();
    const expect = snapshot.settings.get(via.id)?.modRevision ?? 0;
    return (await units.writeSettings({ machine: via.id, metadata }, expect)).type;
  }
  const found = (await units.units([unit])).get(unit);
  const expect = found?.unit.modRevision ?? 0;
  const origin = { by: 'client' };
  if (type === 'destroy') {
    if (expect === 0) return 'there is none';
    const [result] = await units.write([{ name: unit, expect, set: null, destroyedBy: origin }]);
    return result?.type ?? 'nothing';
  }
  if (type === 'renew') return renew(units, unit, found);
  if (type === 'rolling-set' || type === 'rolling-restart') {
    return changeInTurn(units, operation, repertoire);
  }
  const spec = repertoire.specs.get(unit)?.[version];
  if (spec === undefined) throw new Error(`there is no version ${version} of ${unit}`);
  if (type === 'restart') {
    if (found?.file == null) return 'there is none';
    const isPlain = !spec.isOnce && found.unit.project === undefined;
    if (!isPlain) return request(units, { name: unit, restart: true });
    const { hash, desiredState } = found.unit;
    const set = { hash, desiredState, origin, file: found.file, ...bumpRestartCounter(found.unit) };
    const [result] = await units.write([{ name: unit, expect, set }]);
    return result?.type ?? 'nothing';
  }
  const { desiredState } = operation;
  return request(units, { name: unit, file: spec.text, desiredState, replace: true });
}

/** Makes the request of `musterctl start` or `musterctl stop`. */
async function useVerb(units: UnitRegistry, name: string, verb: 'start' | 'stop'): Promise<string> {
  const wanted =
    verb === 'start'
      ? ({ desiredState: 'launched', startFailed: true } as const)
      : ({ desiredState: 'loaded', stop: true } as const);
  const found = (await units.units([name])).get(name);
  if (verb === 'stop' && found?.unit.desiredState === 'inactive') return 'it is inactive';
  return request(units, { name, ...wanted });
}

/** Makes a rolling update of a unit, or of all instances of its template that exist. */
async function changeInTurn(
  units: UnitRegistry,
  { type, unit, version }: Operation,
  { specs }: Repertoire,
): Promise<string> {
  const template = unit.slice(0, unit.indexOf('@') + 1);
  const group = template === '' ? [unit] : [...specs.keys()].filter((n) => n.startsWith(template));
  const found = await units.units(group);
  const wanted = group
    .filter((name) => found.has(name))
    .map((name) => {
      if (type === 'rolling-restart') return { name, restart: true, rolling: true };
      const file = specs.get(name)?.[version]?.text ?? '';
      return { name, file, desiredState: 'launched' as const, replace: true, rolling: true };
    });
  return request(units, ...wanted);
}

/** Makes a request as the API does. @returns the result of the first unit */
export async function request(
  units: UnitRegistry,
  ...wanted: Parameters<typeof writeUnits>[1]
): Promise<string> {
  const [result] = await writeUnits(withReportedStates(units), wanted, { by: 'client' });
  return result?.result ?? 'nothing';
}

/**
 * Refuses all queries to machines for the current state of a unit. muster then uses the state that
 * the machine last reported.
 */
function withReportedStates(units: UnitRegistry): Parameters<typeof writeUnits>[0] {
  const refuse = (): Promise<never> => Promise.reject(new Error('no machine answers'));
  return { units, inspector: { status: refuse }, self: { machineId: '' } };
}

/** Destroys a unit and submits it again as it was, at once. */
async function renew(
  units: UnitRegistry,
  name: string,
  found: { readonly unit: Unit; readonly file: string | null } | undefined,
): Promise<string> {
  if (found?.file == null) return 'there is none';
  const { hash, desiredState, modRevision } = found.unit;
  const origin = { by: 'client' };
  await units.write([{ name, expect: modRevision, set: null, destroyedBy: origin }]);
  const set = { hash, desiredState, restarts: 0, file: found.file, origin };
  const [result] = await units.write([{ name, expect: 0, set }]);
  return result?.type ?? 'nothing';
}
