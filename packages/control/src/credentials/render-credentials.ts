import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { credentialRestartRevision, isProxyCredential } from '@muster/core/model/credential';
import type { Credential } from '@muster/core/model/credential';
import { isOnceJobDone } from '@muster/core/model/job-run';
import type { UnitState } from '@muster/core/model/unit-state';
import { findProxyUnit } from '@muster/core/routes/proxy-unit';
import { processActivityOf, isActive, isDown } from '@muster/core/status/activity';
import { conditionOf, isServing, outcomeOf } from '@muster/core/status/condition';
import {
  healthCheckNote,
  describeFailedOutcome,
  unitFailureReason,
  failureStatusText,
} from '@muster/core/status/failure-phrases';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { UnitFacts } from '@muster/core/unit-facts/unit-facts';
import type { CredentialListBody, CredentialRestartsBody } from '@muster/protocol/bodies';
import { isStateUpToDate } from '../render/current-state.ts';
import { copiesUsingCredential, unitsByCredential } from './credential-uses.ts';

type Progress = Pick<CredentialRestartsBody['copies'][number], 'state' | 'reason'>;

export function renderCredentials(snapshot: ClusterSnapshot): CredentialListBody {
  const users = unitsByCredential(snapshot);
  const proxy = snapshot.credentials.keys().some(isProxyCredential)
    ? findProxyUnit(snapshot)
    : null;
  const credentials = [...snapshot.credentials.values()]
    .map(({ name, size, origin, publicKey }) => ({
      name,
      size,
      origin,
      ...(publicKey !== undefined && { publicKey }),
      units:
        proxy && isProxyCredential(name) ? [proxy.unit.name] : [...(users.get(name) ?? [])].sort(),
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return { revision: snapshot.revision, credentials };
}

export function renderCredentialRestarts(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  credential: Credential,
): CredentialRestartsBody {
  const { name } = credential;
  const holders = copiesUsingCredential(snapshot, name)
    .filter(isHolder)
    .sort((a, b) => ((a.unit === b.unit ? a.machine < b.machine : a.unit < b.unit) ? -1 : 1));
  const isDue = ({ unit, hash, credentialRevision = 0 }: Assignment): boolean => {
    const named = unitFactsIn(snapshot, unit, hash).credentials.find((each) => each.name === name);
    return credentialRevision < credentialRestartRevision(credential, named?.isImported);
  };
  const due = [...new Set(holders.filter(isDue).map(({ unit }) => unit))];
  const turns = due.length === 0 ? null : explainer.waiting(snapshot, due);
  const progressOf = (copy: Assignment): Progress => {
    if (snapshot.machines.get(copy.machine)?.awaySince !== null) {
      return { state: 'skipped', reason: 'its machine is down or away' };
    }
    if (copy.run != null && copy.run.outcome !== 'open')
      return afterRun(snapshot, copy, credential);
    if (!isDue(copy)) return afterTurn(snapshot, copy, name);
    const turn = turns?.get(copy.unit);
    return { state: turn?.isStuck === true ? 'stuck' : 'waiting', reason: turn?.reason ?? null };
  };
  const copies = holders.map((copy) => {
    const { unit, machine, hash } = copy;
    const { availability, check, replacement } = unitFactsIn(snapshot, unit, hash).requirements;
    const progress = progressOf(copy);
    const mayRollBack = credential.isOnTrial && check !== null && !replacement.refusesRollback;
    const state = mayRollBack && progress.state === 'failed' ? 'restarting' : progress.state;
    const once = copy.run === undefined ? {} : { isOnce: true as const };
    return { unit, machine, ...progress, ...once, state, minReadyMs: availability.minReadyMs };
  });
  const { rollback } = credential;
  return { revision: snapshot.revision, copies, ...(rollback !== undefined && { rollback }) };
}

/** A run that ended before the value was stored says nothing about that value. */
function afterRun(
  snapshot: ClusterSnapshot,
  { unit, run }: Assignment,
  credential: Credential,
): Progress {
  const isDone = isOnceJobDone(run?.outcome);
  const hasEndedSince = (snapshot.runs.get(unit)?.modRevision ?? 0) > credential.modRevision;
  return {
    state: hasEndedSince && !isDone ? 'failed' : 'skipped',
    reason: `its last run has ${isDone ? 'finished' : 'failed'}, and with Once=yes only \`musterctl restart ${unit}\` runs it again`,
  };
}

function afterTurn(snapshot: ClusterSnapshot, copy: Assignment, credential: string): Progress {
  const state = snapshot.states.get(copy.unit)?.get(copy.machine);
  const problem = state?.problem ?? null;
  if (!isStateUpToDate(state, copy)) return { state: 'restarting', reason: problem };
  // A copy that waits for another, unset credential is skipped: this one is not at fault.
  const details = state.problemDetails;
  if (details?.code === 'credential-not-set')
    return { state: details.credential === credential ? 'restarting' : 'skipped', reason: problem };
  const failure = failureAfterRestart(copy, state, unitFactsIn(snapshot, copy.unit, copy.hash));
  if (failure !== null)
    return { state: copy.desiredState === 'launched' ? 'failed' : 'skipped', reason: failure };
  if (isDown(state)) return { state: 'skipped', reason: 'it does not run' };
  return { state: isServing(state) ? 'up' : 'restarting', reason: null };
}

/** Returns why the restart failed, or null. One crash counts, because the value is new. */
function failureAfterRestart(copy: Assignment, state: UnitState, facts: UnitFacts): string | null {
  if (processActivityOf(state) === 'restarting')
    return `it ended (${failureStatusText(state) ?? state.subState})`;
  if (conditionOf(state, copy.desiredState) === 'failed') return unitFailureReason(state);
  if (state.check?.status === 'failing' && !isServing(state)) return healthCheckNote(state);
  // A unit that flapped with the old value is reported as flapping for some more minutes.
  if (isActive(state)) return null;
  return outcomeOf(state, copy, facts) === 'failed' ? describeFailedOutcome(state) : null;
}
