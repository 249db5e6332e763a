import { accessHelp } from './access-help.ts';
import { notifyHelp } from './notify-help.ts';
import { projectHelp } from './project-help.ts';
import { serverHelp } from './server-help.ts';
import { setupHelp } from './setup-help.ts';
import { updateHelp } from './update-help.ts';
import { discoveryHelp } from './discovery-help.ts';

export interface VerbHelp {
  /** The heading of this verb in the list of verbs. */
  readonly group: string;
  /** More text for the help of the verb itself. */
  readonly details?: string;
  /** Example commands without the program's name, each with a description. */
  readonly examples: readonly (readonly [command: string, does: string])[];
}

const units = 'Changing units:';
const looking = 'Inspecting:';
const machines = 'Machines:';
export const otherVerbs = 'Other:';

const waiting =
  'The command waits until the units have reached their state, and prints a line for each. Ctrl-C ends only the waiting.';
const naming =
  "A name without a type is a service. {1..5} and {a,b} are expanded, also in quotes. Patterns such as 'web@*' match units of the cluster.";

/**
 * The help of each verb. The key of a subcommand has both words. A test checks that no verb is
 * missing.
 */
export const verbHelp: Readonly<Record<string, VerbHelp>> = {
  submit: {
    group: units,
    details:
      'If one file is refused, nothing is stored. If the cluster has a different file of the same name, you need --replace.',
    examples: [
      ['submit units/web@.service', 'stores a template'],
      ['submit --replace units', 'stores all unit files of a directory, and replaces old ones'],
    ],
  },
  load: {
    group: units,
    details: `Use it for a service that a timer, a socket or a path starts. A launched unit is stopped. ${waiting}`,
    examples: [
      ['load units/cleanup-tmp.service', 'puts a service on a machine, for its timer to start'],
    ],
  },
  start: {
    group: units,
    details: `Unit files are stored first. An instance uses the template beside its path, or else the one in the cluster. A unit that has failed or was stopped is started again. A running unit and a finished oneshot are left alone. ${naming} ${waiting}`,
    examples: [
      ['start units/web.service', 'stores a unit file and runs it'],
      ['start units/web@{1..3}', 'runs three instances of units/web@.service'],
      ['start --no-block web@4', 'runs an instance of a stored template, without waiting'],
      ['start --dry-run units/web@{1..3}', 'says where they would go, and starts nothing'],
    ],
  },
  stop: {
    group: units,
    details: `This includes units that a timer, a socket or another unit has started, which may start them again. ${naming} ${waiting}`,
    examples: [
      ['stop web@3', 'stops one instance; it stays loaded on its machine'],
      ["stop 'web@*'", 'stops all of them'],
    ],
  },
  unload: {
    group: units,
    details: `The unit file stays in the cluster. ${naming} ${waiting}`,
    examples: [['unload web@3', 'stops an instance and takes it off its machine']],
  },
  run: {
    group: units,
    details:
      "The command has the unit's user, credentials and files. Ctrl-C and --timeout stop it. The exit status is the command's; 125: nothing was started; 255: the result is unknown.",
    examples: [
      ['run web -- ./manage migrate', 'runs a command beside the service'],
      ['run nightly', 'runs the job of a timer now'],
    ],
  },
  restart: {
    group: units,
    details: `A unit that is only loaded is started. ${naming} ${waiting}`,
    examples: [
      ['restart web@1', 'restarts an instance on its machine'],
      ["restart --rolling 'web@*'", 'restarts all instances, one after the other'],
      ['restart node-report --machine 10.0.0.2', 'restarts a global unit on one machine only'],
    ],
  },
  scale: {
    group: units,
    details: `Instances are numbered from 1. Missing ones are started. Those with higher numbers are destroyed after a confirmation. Instances without a number, such as web@blue, are left alone. ${waiting}`,
    examples: [
      ['scale units/web@ 3', 'runs web@1 to web@3 of units/web@.service, and no others'],
      ['scale --dry-run web@ 5', 'says where web@4 and web@5 would go'],
      ['scale --yes web@ 1', 'destroys all but web@1 without asking'],
    ],
  },
  destroy: {
    group: units,
    details: `${naming} ${waiting}`,
    examples: [
      ["destroy 'web@*'", 'removes all instances, and the template'],
      ['destroy --block-attempts 5 web@1', 'waits for 10 seconds at most'],
      ['destroy --project shop', 'shows the units of a project, asks, and removes them'],
    ],
  },
  ...setupHelp,
  ...projectHelp,
  cat: {
    group: looking,
    details: 'Comments and blank lines are not kept in the cluster.',
    examples: [['cat web@1', 'prints the unit file of an instance']],
  },
  status: {
    group: looking,
    details:
      'For a unit, it prints "systemctl status" from each machine that has the unit, without ssh. Without a unit, it shows the cluster and what needs attention. The exit status for units is 0 if all are active, 3 if one is not, and 4 if one does not exist or its machine does not answer.',
    examples: [
      ['status', 'shows the state of the cluster'],
      ['status web@1', 'shows an instance, wherever it is'],
      ['status node-report --machine 10.0.0.2', 'shows a global unit on one machine'],
    ],
  },
  explain: {
    group: looking,
    details:
      'It shows why the scheduler chose a machine, or why each machine cannot take the unit. Machines with the same reason share a line, unless you say --full. It also works while the cluster has no leader.',
    examples: [
      ['explain web@1', 'says why an instance is on its machine, or on none'],
      ["explain --full 'web@*'", 'explains all instances, with a line for each machine'],
    ],
  },
  journal: {
    group: looking,
    details:
      'It needs no ssh. With -f, it follows the unit when it moves, and continues when musterd or the machine comes back.',
    examples: [
      ['journal -n 50 web@1', 'shows the last 50 lines'],
      ['journal -f --since today web@1', "shows today's lines and new ones, until Ctrl-C"],
      ["journal -f 'web@*'", 'merges the lines of all instances; only musterctl does that'],
    ],
  },
  events: {
    group: looking,
    details:
      'Events are kept for an hour, unless etcd.compact says otherwise. Times come from the machine that caused the event, and are shown in your time zone; "-" means that none was recorded. Programs should use -o json, whose lines have an id for --after.',
    examples: [
      ['events -f', 'shows new events until Ctrl-C, also across a restart of musterd'],
      ["events -n 20 'web@*'", 'shows the last 20 events of the instances of a template'],
      ['events -f -o json --after 4711.2', 'continues after this event, with one object per line'],
      [
        'events --type unit-state --machine 1a2b3c4d',
        'shows state changes of the units of one machine',
      ],
    ],
  },
  top: {
    group: looking,
    details:
      'On a terminal it refreshes until Ctrl-C. 100% is one CPU, and "-" is not measured. I/O needs IOAccounting=yes in the unit.',
    examples: [
      ['top --sort memory', 'shows which unit has the most memory'],
      ["top 'web@*'", 'shows the instances of web@'],
    ],
  },
  web: {
    group: looking,
    details: 'It prints a link, and serves the page with your rights until Ctrl-C.',
    examples: [
      ['web', 'shows problems, units, machines and events'],
      ['web --read-only --port 8400', 'has no buttons, and a fixed port for ssh -L'],
    ],
  },
  'list-units': {
    group: looking,
    details:
      'A unit is listed once for each machine that has it. A unit that should run and has no machine is pending; "explain" says why. JSON has pending units only with --all or --state pending. --state takes several states, such as failed,inactive. --watch keeps the table up to date on a terminal; otherwise it prints each row that changes, and "gone" for a removed one. With --group, the filters select lines, and each line counts all instances of its template.',
    examples: [
      ["list-units 'web@*'", 'lists the instances of a template'],
      ['list-units --no-legend --fields=unit,active', 'prints two columns for a script'],
      ['list-units -o json', 'prints all fields as JSON'],
      ['list-units --state failed --machine 10.0.0.2', 'lists the failed units of one machine'],
      ['list-units --group', 'shows how many instances of each template are active'],
      ['list-units -aw', 'watches all units, including those that have no state yet'],
    ],
  },
  'list-timers': {
    group: looking,
    details:
      'LAST is the last trigger on any machine. RESULT is that of the latest run of the job, also of one that was started by hand.',
    examples: [
      ['list-timers', 'lists all timers of the cluster'],
      ['list-timers -o wide nightly', 'also shows the times, and where the job ran'],
    ],
  },
  'list-unit-files': {
    group: looking,
    examples: [
      ['list-unit-files', 'lists all units of the cluster'],
      ["list-unit-files -o name 'web@*'", 'prints names only'],
      ['list-unit-files --state inactive', 'lists the units that run nowhere'],
    ],
  },
  files: {
    group: looking,
    details:
      'A tree is what one source of Files= contains. Keepers are the machines that hold every tree. A tree that no unit uses is kept while a revision names it, so that an undo can bring it back. --full shows whole digests, and all units.',
    examples: [['files -o wide', 'also says how many machines have each tree']],
  },
  'list-machines': {
    group: machines,
    examples: [
      ['list-machines -o wide', 'lists the machines with all columns'],
      [
        'list-machines --metadata disk=ssd --state present',
        'lists present machines with this metadata',
      ],
    ],
  },
  metadata: {
    group: machines,
    examples: [['metadata set 10.0.0.2 disk=ssd', 'sets a key that MachineMetadata= can require']],
  },
  'metadata set': {
    group: machines,
    examples: [['metadata set 1a2b3c4d disk=ssd rack=7', 'sets two keys of a machine']],
  },
  'metadata remove': {
    group: machines,
    examples: [['metadata remove 1a2b3c4d rack', 'removes a key']],
  },
  cordon: {
    group: machines,
    details:
      'The cordon also lasts through a reboot. Units that are there stay, and can be started and restarted. "explain" names the cordon if it keeps a unit off a machine.',
    examples: [
      ['cordon node-3', 'gives a machine no new units'],
      ['cordon --reason "new disk on Monday" node-3', 'records a reason for others to see'],
    ],
  },
  uncordon: {
    group: machines,
    examples: [['uncordon node-3', 'gives the machine new units again']],
  },
  drain: {
    group: machines,
    details:
      'Services keep running until they are up elsewhere. Units that must not run twice are stopped first, as far as MaxUnavailable= allows. Timers are stopped, and running jobs may finish. The machine takes no units until uncordon. The command waits for the drain. Ctrl-C ends only the waiting.',
    examples: [
      ['drain node-3', 'takes a machine out of service'],
      ['drain node-3 --strict', 'fails if a service has to stay and keeps running'],
      ['drain node-3 --dry-run', 'shows what would become of its units'],
    ],
  },
  move: {
    group: machines,
    details:
      'Units that MachineOf= ties to it move too. If it fails on the new machine, it stays on the old one. For a unit with Sticky=yes it asks first, because the data stay behind. To take them along, stop the unit, copy the data, and then move and start it.',
    examples: [['move ledger node-1', 'moves a service to this machine']],
  },
  ...serverHelp,
  ...notifyHelp,
  ...updateHelp,
  machine: {
    group: machines,
    examples: [['machine forget 1a2b3c4d', 'removes the records of a machine that is gone']],
  },
  'machine forget': {
    group: machines,
    details:
      'Their units are placed on other machines, and those with Sticky=yes begin without their data. A unit that no other machine can take runs nowhere. The settings of these machines are removed too. A present machine is refused. One that comes back later counts as new, and stops the units that it still runs.',
    examples: [
      ['machine forget 1a2b3c4d', 'shows its units, asks, and forgets it'],
      ['machine forget --yes 1a2b3c4d 5e6f7a8b', 'forgets two machines without asking'],
    ],
  },
  brake: {
    group: machines,
    examples: [
      ['brake', 'shows whether units of absent machines are held back'],
      ['brake release', 'shows these units, asks, and places them elsewhere'],
    ],
  },
  rebalance: {
    group: machines,
    examples: [
      ['rebalance --dry-run', 'shows what would be moved'],
      ['rebalance', 'shows the moves, makes them, and waits'],
      ['rebalance stop', 'begins no more moves'],
    ],
  },
  'rebalance run': {
    group: machines,
    details:
      'Units move to machines that fit their preferences better, spread them better, or are clearly less loaded. A service keeps running until it is up on its new machine. Timers, sockets, mounts and units with OnPartition=stop are stopped first. Units move one after the other, and no more move if one fails on its new machine. With "cluster set rebalance=auto", this happens whenever a machine joins or comes back.',
    examples: [
      ['rebalance --max 1', 'makes only the first move'],
      ['rebalance --at-once 4 --no-block', 'makes four moves at a time, without waiting'],
    ],
  },
  'rebalance stop': {
    group: machines,
    details: 'Moves that have begun are completed. It also clears a rebalance that has failed.',
    examples: [['rebalance stop', 'begins no more moves']],
  },
  'servers maintain': {
    group: machines,
    details:
      'The servers restart and defragment etcd by themselves, one at a time. With fewer than three voters that pauses etcd, so they wait for this command if the pause could stop units with OnPartition=stop. It also repeats work that has failed.',
    examples: [['servers maintain', 'does all that is due, and waits']],
  },
  'brake show': {
    group: machines,
    details:
      'The brake goes on when at least three machines are absent, and more are absent than present. It goes off when they are back.',
    examples: [['brake show -o json', 'prints it as JSON']],
  },
  'brake release': {
    group: machines,
    details:
      'If you name machines, the units of the others stay held back. If a machine comes back and vanishes again, the brake applies to it again.',
    examples: [
      ['brake release', 'shows the units that are held back, asks, and places them elsewhere'],
      ['brake release --yes 1a2b3c4d', 'accepts the loss of one machine without asking'],
    ],
  },
  cluster: {
    group: machines,
    examples: [['cluster', 'shows the settings of the cluster']],
  },
  'cluster show': {
    group: machines,
    examples: [['cluster show -o json', 'prints it as JSON']],
  },
  'cluster set': {
    group: machines,
    details:
      'Among equally good machines, placement=spread chooses the least loaded one. placement=pack chooses the fullest one that can take the unit, so that others stay empty. A machine is full when its units have reserved its resources.',
    examples: [
      ['cluster set placement=pack', 'fills one machine after the other'],
      ['cluster set placement=spread', 'chooses the least loaded machine again'],
    ],
  },
  ssh: {
    group: machines,
    details:
      "It runs this system's ssh(1) with the address of the machine, so your ssh configuration, agent and known hosts apply. All words after the target are the command, including options. ssh joins them with spaces, and the remote shell splits them again. The exit status is that of the command, or 255 if ssh itself fails.",
    examples: [
      ['ssh 1a2b3c4d', 'logs in to a machine'],
      ['ssh web@1 -- ss -tlnp', 'runs a command on the machine that has an instance'],
      [
        'ssh --machine 10.0.0.2 -t sudo systemctl status',
        'runs a command that may ask for a password',
      ],
      ['ssh --tunnel admin@bastion web@1', 'logs in through another host'],
    ],
  },
  ...discoveryHelp,
  ...accessHelp,
  'fd-forward': {
    group: otherVerbs,
    details:
      '--tunnel runs this on the other host. It ends when the other end of the socket has finished sending.',
    examples: [
      ['fd-forward /run/muster/muster.sock', 'connects a pipe or ssh with the API of this machine'],
    ],
  },
  verify: {
    group: otherVerbs,
    details:
      'Nothing is stored, and musterd need not run. An unknown option in [X-Fleet] is an error here, and only a warning for other verbs. The exit status is 1 if there are errors, and 0 if there are only warnings.',
    examples: [
      ['verify units', 'checks all unit files of a directory'],
      ['verify units/web@1', 'checks a template as one of its instances'],
      ['verify -o json units/web.service', 'prints the findings as JSON'],
    ],
  },
  completion: {
    group: otherVerbs,
    details:
      'The script completes verbs, options and their values, also for the name fleetctl. It asks the cluster for units, machines and metadata, and waits a second at most. For bash, save it as /etc/bash_completion.d/musterctl, or add "source <(musterctl completion bash)" to ~/.bashrc. For zsh, save it as _musterctl in a directory of $fpath, or source it in ~/.zshrc after compinit. For fish, save it as ~/.config/fish/completions/musterctl.fish, and link fleetctl.fish to it.',
    examples: [
      ['completion bash', 'prints the script for /etc/bash_completion.d/musterctl'],
      ['completion zsh', 'prints the script for a file _musterctl in $fpath'],
      ['completion fish', 'prints the script for ~/.config/fish/completions/musterctl.fish'],
    ],
  },
  version: {
    group: otherVerbs,
    examples: [['version', 'prints the version of this program']],
  },
};
