const group = 'Setting up this machine:';

/** The part of `verbHelp` about the verbs that make a machine a part of a cluster. */
export const setupHelp = {
  init: {
    group,
    details:
      'It needs root. It starts etcd and musterd, and prints the commands with which other machines join. If it is interrupted, run it again.',
    examples: [
      ['init', 'makes a cluster of one machine, also from the data of musterd --dev'],
      ['init --address 10.0.0.1', 'listens on this address, not on that of the default route'],
    ],
  },
  join: {
    group,
    details:
      'It needs root. The token decides whether the machine becomes a server or a worker. If it is interrupted, run it again.',
    examples: [['join --wait 10m 10.0.0.1 -', 'reads the token from stdin; waits for a server']],
  },
  leave: {
    group,
    details:
      'It needs root. Units that cannot move are stopped. It asks if two servers with a vote would remain, or if this is the last machine.',
    examples: [['leave', 'drains this machine, and removes its certificates and data']],
  },
} as const;
