import type { UnitStateBody } from '@muster/protocol';

/** The worst comes first. `pending`: no machine can take the unit. */
export const statuses = ['failed', 'flapping', 'pending', 'changing', 'up', 'idle'] as const;
export type Status = (typeof statuses)[number];

export const labelOf = (status: Status): string => (status === 'idle' ? 'not running' : status);

export const isWrong = (status: Status): boolean =>
  status === 'failed' || status === 'flapping' || status === 'pending';

export function worse(a: Status, b: Status): Status {
  return statuses.indexOf(a) < statuses.indexOf(b) ? a : b;
}

/** Puts what is wrong first. All else keeps its order, so that a restart moves no row. */
export function wrongFirst(a: { readonly status: Status }, b: { readonly status: Status }): number {
  return Number(isWrong(b.status)) - Number(isWrong(a.status));
}

/** A condition was not met, or the unit ended while musterd was not running. */
const harmlessResults = ['skipped', 'exec-condition', 'unknown'];

export function statusOf({
  activeState,
  subState,
  result,
  failure,
  flapping,
  problem,
}: UnitStateBody): Status {
  if (activeState === 'failed' || problem) return 'failed';
  if (flapping) return 'flapping';
  if (activeState === 'active') return 'up';
  const hasFailed = failure && !harmlessResults.includes(result ?? '');
  if (activeState === 'inactive') return hasFailed ? 'failed' : 'idle';
  return hasFailed && subState === 'auto-restart' ? 'failed' : 'changing';
}

/** The first match counts. @see systemd.exec(5) */
const meanings: readonly (readonly [RegExp, string])[] = [
  [/203\/EXEC/, 'its program cannot be run'],
  [/200\/CHDIR/, 'its working directory cannot be entered'],
  [/217\/USER|216\/GROUP/, 'its user or group cannot be set'],
  [/226\/NAMESPACE/, 'its sandbox cannot be set up; a path may be missing'],
  [/209\/STDOUT/, 'its output cannot be opened'],
  [/243\/CREDENTIALS/, 'its credentials cannot be read'],
  [/^oom-kill/, 'it ran out of memory'],
  [/^start-limit-hit/, 'systemd gave up restarting it'],
  [/^timeout/, 'it took too long'],
  [/^watchdog/, 'it stopped answering its watchdog'],
  [/^dependency/, 'a unit that it needs has failed'],
  [/^resources/, 'systemd could not prepare it; a file may be missing'],
  [/^assert/, 'an assertion of its unit file does not hold'],
  [/^protocol/, 'it did not behave as its Type= says'],
  [/^dumped|\/(SEGV|ABRT|BUS|ILL)/, 'its program crashed'],
  [/^killed/, 'a signal ended its program'],
  [/^127\b/, 'a command was not found'],
  [/^\d/, 'its program ended with an error'],
];

/** Adds the meaning in words to the `failure` of a state. */
export function explained(failure: string): string {
  const meaning = meanings.find(([pattern]) => pattern.test(failure))?.[1];
  return meaning === undefined ? failure : failure.replace(/;|$/, `: ${meaning}$&`);
}
