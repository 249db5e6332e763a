const group = 'Machines:';

/** The part of `verbHelp` about reboots. */
export const updateHelp = {
  reboot: {
    group,
    details:
      'Machines are taken in the order of zone and name. The slots of "updates" say how many may be out at once, by default one. A slot is free again when its machine has stayed healthy for a while. The window of "updates" is ignored. Ctrl-C ends only the waiting; uncordon cancels the reboot.',
    examples: [
      ['reboot node-1 node-2', 'reboots two machines while their services stay up'],
      ['reboot node-1 --dry-run', 'shows what would move, be down, or stand in the way'],
    ],
  },
  updates: { group, examples: [['updates', 'shows which machines need a reboot']] },
  'updates show': {
    group,
    examples: [['updates show -o json', 'prints it as JSON, with all settings']],
  },
  'updates set': {
    group,
    details:
      'slots is how many machines may be out at once (default: 1). zone is a metadata key; machines that are out together have the same value. window is [DAYS] HH:MM/LENGTH [TIME-ZONE], by default daily and in UTC. settle is how long a machine has to stay healthy after its reboot (default: 60s). An empty value removes zone or window.',
    examples: [
      ['updates set slots=1', 'reboots one machine after the other, at any time'],
      ["updates set 'window=Sat 02:00/4h Europe/Berlin'", 'reboots only early on Saturdays'],
      ['updates set workers slots=3 zone=az', 'sets this for machines with update-group=workers'],
    ],
  },
  'updates pause': { group, examples: [['updates pause', 'pauses the group default']] },
  'updates resume': { group, examples: [['updates resume workers', 'resumes this group']] },
  'updates off': { group, examples: [['updates off', 'turns automatic reboots off']] },
} as const;
