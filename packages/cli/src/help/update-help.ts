const group = 'Machines:';

/** The part of `verbHelp` about reboots. */
export const updateHelp = {
  reboot: {
    group,
    details:
      'Machines go by zone and name, as many at once as `updates` has slots, by default one. A slot is free when its machine has been well for a while. The window does not count. Ctrl-C ends the waiting, and uncordon the reboot.',
    examples: [
      ['reboot node-1 node-2', 'reboots two machines while their services stay up'],
      ['reboot node-1 --dry-run', 'shows what would move, and what would be down'],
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
      'slots: how many machines may be out at once (1). zone: a key of metadata; machines that are out together have the same value. window: [DAYS] HH:MM/LENGTH [TIME-ZONE], by default daily and in UTC. settle: how long a machine has to be well after its reboot (60s). An empty zone or window removes it.',
    examples: [
      ['updates set slots=1', 'reboots one machine after the other, at any time'],
      ["updates set 'window=Sat 02:00/4h Europe/Berlin'", 'does so on Saturday nights only'],
      ['updates set workers slots=3 zone=az', 'is for machines with update-group=workers'],
    ],
  },
  'updates pause': { group, examples: [['updates pause', 'pauses the group default']] },
  'updates resume': { group, examples: [['updates resume workers', 'lets that group go on']] },
  'updates off': { group, examples: [['updates off', 'leaves reboots to `reboot` again']] },
} as const;
