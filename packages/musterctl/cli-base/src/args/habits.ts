/**
 * Commands that users know from Docker and Kubernetes, and the verbs that they run. They count only
 * when written in full, so that they take no abbreviation from a verb.
 */
export const verbSynonyms: ReadonlyMap<string, readonly [string, ...string[]]> = new Map([
  ['logs', ['journal']],
  ['deploy', ['apply']],
  ['ps', ['list-units']],
  ['rollback', ['rollout', 'undo']],
  ['secret', ['credential']],
  ['projects', ['rollout', 'show']],
  ['routes list', ['routes']],
] as const);

/** Commands and options that do not exist, and what to type instead. */
export const suggestedCommands: ReadonlyMap<string, string> = new Map([
  ['get', 'list-units'],
  ['describe', 'status NAME'],
  ['show', 'status NAME'],
  ['is-active', 'status NAME'],
  ['is-failed', 'list-units --failed'],
  ['enable', 'start UNIT, which also lasts across reboots'],
  ['disable', 'stop UNIT, which also lasts across reboots'],
  ['reload', 'restart UNIT, or keep the process with "ssh UNIT systemctl reload UNIT"'],
  ['edit', 'plan DIRECTORY, after you have edited the unit file there'],
  ['daemon-reload', 'plan DIRECTORY'],
  ['node', 'list-machines'],
  ['nodes', 'list-machines'],
  ['secrets', 'secret list'],
  ['delete', 'destroy UNIT'],
  ['machine list', 'list-machines'],
  ['apply --dry-run', 'plan DIRECTORY'],
  ['apply -f', 'apply DIRECTORY'],
  ['list-units --project', 'list-units PROJECT'],
  ['journal --tail', 'journal -n LINES NAME'],
]);
