import { failureOf, failureStatus, storedFacts, waitsForRestart } from '@muster/core';
import type { Assignment, ClusterSnapshot, Credential, Explainer, UnitState } from '@muster/core';
import type { CredentialListBody, RestartsBody } from '@muster/protocol';
import { doesAnswer } from '../render/current-state.ts';
import { copiesThatName, unitsByCredential } from './credential-uses.ts';

type Progress = Pick<RestartsBody['copies'][number], 'state' | 'reason'>;

export function renderCredentials(snapshot: ClusterSnapshot): CredentialListBody {
  const users = unitsByCredential(snapshot);
  const credentials = [...snapshot.credentials.values()]
    .map(({ name, size, origin }) => ({
      name,
      size,
      origin,
      units: [...(users.get(name) ?? [])].sort(),
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return { revision: snapshot.revision, credentials };
}

export function renderRestarts(
  snapshot: ClusterSnapshot,
  explainer: Explainer,
  { name, restartRevision }: Credential,
): RestartsBody {
  const holders = copiesThatName(snapshot, name)
    .filter(({ role, isLeaving }) => role === 'holder' && isLeaving !== true)
    .sort((a, b) => ((a.unit === b.unit ? a.machine < b.machine : a.unit < b.unit) ? -1 : 1));
  const isDue = ({ credentialRevision = 0 }: Assignment): boolean =>
    credentialRevision < restartRevision;
  const due = [...new Set(holders.filter(isDue).map(({ unit }) => unit))];
  const turns = due.length === 0 ? null : explainer.waiting(snapshot, due);
  const progressOf = (copy: Assignment): Progress => {
    if (snapshot.machines.get(copy.machine)?.awaySince !== null) {
      return { state: 'skipped', reason: 'its machine is absent or away' };
    }
    if (!isDue(copy))
      return afterTurn(copy, snapshot.states.get(copy.unit)?.get(copy.machine), name);
    const turn = turns?.get(copy.unit);
    return { state: turn?.isStuck === true ? 'stuck' : 'waiting', reason: turn?.reason ?? null };
  };
  const copies = holders.map((copy) => {
    const { minReadyMs } = storedFacts(snapshot, copy.unit, copy.hash).requirements.availability;
    return { unit: copy.unit, machine: copy.machine, ...progressOf(copy), minReadyMs };
  });
  return { revision: snapshot.revision, copies };
}

function afterTurn(copy: Assignment, state: UnitState | undefined, credential: string): Progress {
  const problem = state?.problem ?? null;
  if (!doesAnswer(state, copy)) return { state: 'restarting', reason: problem };
  const { activeState, subState } = state;
  // A unit that needs several credentials waits until all are set, which is no fault of this one.
  const details = state.problemDetails;
  if (details?.code === 'credential-not-set')
    return { state: details.credential === credential ? 'restarting' : 'skipped', reason: problem };
  const failure = waitsForRestart(subState)
    ? `it ended (${failureStatus(state) ?? subState})`
    : failureOf(state);
  if (failure !== null)
    return { state: copy.desiredState === 'launched' ? 'failed' : 'skipped', reason: failure };
  if (activeState === 'inactive') return { state: 'skipped', reason: 'it does not run' };
  return { state: activeState === 'active' ? 'up' : 'restarting', reason: null };
}
