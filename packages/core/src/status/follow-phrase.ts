import type { ProjectSource } from '../model/project.ts';
import type { CommitPhase } from '../model/sync-attempt.ts';

const phaseWords: Partial<Record<CommitPhase, string>> = {
  fetching: 'being fetched',
  building: 'being built',
  'rolling-out': 'being rolled out',
  failed: 'not deployed',
};

/** Returns a text such as `branch main of git@example.org:shop.git, deployed 3f9a2c1`. */
export function describeFollowedSource(follows: Omit<FollowedProject, 'project'>): string {
  const { ref, url, commit, deployed, stopped, byHand } = follows;
  // A revision by hand names the commit of its checkout, which says little about its content.
  const isAppliedByHand = byHand?.unit === null;
  const isDeployed = deployed !== null && commit.startsWith(deployed);
  const parts = [
    `${ref} of ${url}`,
    !isAppliedByHand && deployed !== null && `deployed ${shortCommit(deployed)}`,
    !isAppliedByHand && !isDeployed && `${shortCommit(commit)} is not deployed`,
    byHand !== undefined && 'changed by hand',
    stopped !== undefined && 'syncs have stopped',
  ];
  return parts.filter(Boolean).join(', ');
}

/** Returns a text such as `81c07de "web: more memory" by Kim is not deployed: its build has failed`. */
export function describeAttempt(attempt: {
  readonly commit: string;
  readonly subject?: string;
  readonly author?: string;
  readonly phase: CommitPhase;
  readonly why?: string;
}): string {
  const { commit, subject, author, phase, why } = attempt;
  const state = `is ${phaseWords[phase] ?? phase}`;
  const parts = [shortCommit(commit), subject && `"${subject}"`, author && `by ${author}`, state];
  return parts.filter(Boolean).join(' ') + (why === undefined ? '' : `: ${why}`);
}

/** It keeps the suffix `-dirty`. */
function shortCommit(id: string): string {
  return id.replace(/^([0-9a-f]{7})[0-9a-f]*/, '$1');
}

/** A project that follows git. The API's schema `FollowStatus` describes the fields. */
export interface FollowedProject extends Pick<ProjectSource, 'url' | 'ref' | 'commit' | 'unit'> {
  readonly project: string;
  readonly timers: readonly string[];
  readonly deployed: string | null;
  readonly resets: boolean;
  readonly hasPrune: boolean;
  readonly stopped?: SyncFault & { readonly code: 'stopped' | 'gone' };
  readonly failure?: SyncFault;
  readonly byHand?: SyncFault;
}

interface SyncFault {
  readonly why: string;
  readonly unit: string | null;
}
