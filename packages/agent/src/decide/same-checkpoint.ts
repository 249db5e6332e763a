import type { UnitCheckpoint } from '@muster/core';

/** Whether saving one of them in place of the other would change nothing for the next plan. */
export function isSameCheckpoint(a: UnitCheckpoint, b: UnitCheckpoint): boolean {
  return (
    a.answers === b.answers &&
    a.incarnation === b.incarnation &&
    a.stay === b.stay &&
    a.run === b.run &&
    a.hash === b.hash &&
    a.runsWith === b.runsWith &&
    a.desiredState === b.desiredState &&
    a.restarts === b.restarts &&
    (a.starts ?? 0) === (b.starts ?? 0) &&
    a.credentialRevision === b.credentialRevision &&
    a.restartOf === b.restartOf &&
    a.pending === b.pending &&
    a.wasStarted === b.wasStarted
  );
}
