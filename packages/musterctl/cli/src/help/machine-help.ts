import { clusterSettings } from '@muster/core/model/cluster-settings';

// The help explains encryption last, after the firewall.
const { encryption, ...otherSettings } = clusterSettings;

/** The help of the verbs that make this machine a part of a cluster. */
export const setupHelp = {
  setup: {
    details:
      "It uses this system's ssh, checks all hosts, and shows a plan. It installs muster, HAProxy, nftables and rsync, runs init and join, and logs you in. A new cluster gets the firewall, the proxy and rebalance=auto. When it first has several hosts on public addresses, it also gets encryption, unless you pass --no-encryption. Run it again to finish an interrupted run, to add hosts, or to upgrade them. The cluster remembers the packages of --install for later hosts. --certificates, --backup, --webhook, --updates and --encryption also work on a cluster that exists, whose roles and other settings stay as they are. Unless musterctl comes from npm or a checkout, it needs --package.",
    examples: [
      ['setup root@a root@b root@c --install podman', 'makes a cluster of three servers'],
      ['setup root@a root@d', 'adds d to the cluster of the server a'],
      [
        'setup root@d root@e root@f --restore restic.env',
        'brings back a lost cluster and its data',
      ],
      ['setup root@a root@b root@c --backup restic.env', 'turns on off-site backups'],
    ],
  },
  init: {
    details:
      'It needs root. It starts etcd and musterd, and prints the commands with which other machines join. The cluster gets rebalance=auto and the firewall, which stays off with --etcd, beside units of musterd --dev that have ports, or if this machine cannot load its rules. If it is interrupted, run it again.',
    examples: [
      ['init', 'makes a cluster of one machine, also from the data of musterd --dev'],
      ['init --address 10.0.0.1', 'listens on this address, not on that of the default route'],
    ],
  },
  join: {
    details:
      'It needs root. The token decides whether the machine becomes a server or a worker. A machine that the cluster knows needs none, for example after a restore; an old server sets its data aside and copies the new. It offers the same to a server whose etcd keeps exiting. With a token for servers, a worker becomes a server, and its units keep running. If it is interrupted, run it again.',
    examples: [
      ['join --wait 10m 10.0.0.1 -', 'reads the token from stdin; waits for a server'],
      ['join 10.0.0.9', 'brings this machine back, to the server at that address'],
    ],
  },
  'set-address': {
    details:
      'It needs root, and a majority of the servers. It restarts etcd and musterd at the new address, and has the other machines told. Units keep running. It also works on a worker that joined with --address. If it is interrupted, run it again.',
    examples: [['set-address 10.0.0.7', 'takes this address, not that of the default route']],
  },
  leave: {
    details:
      'It needs root. Units that cannot move are stopped. It asks if two servers with a vote would remain, or if this is the last machine. It also asks if a stateful unit has its data here and other machines remain. --yes does not answer that, but --without-data and --force do.',
    examples: [['leave', 'drains this machine, and removes its certificates and data']],
  },
  restore: {
    details:
      'It needs root. It is refused while the cluster has a majority of its servers. Workers follow by themselves, units keep their processes, and no unit changes before "musterctl accept". If it is interrupted, run it again.',
    examples: [
      ['restore m1.backup --identity key.txt', 'makes this machine the only server'],
      ['restore --dry-run m1.backup', 'checks the file and lists its contents'],
      ['restore m1.backup --trial --project shop', 'tests the restore on a spare machine'],
    ],
  },
  recover: {
    details:
      'It needs root. It is "restore" from the data of this server, for a cluster that has lost most of its servers for good. It is refused if another server has newer data. It stops etcd while it copies the data, and needs room for two copies. If it is interrupted, run it again.',
    examples: [
      ['recover', 'makes this server the only one'],
      ['recover --new-keys --force', 'replaces the keys of a working cluster, as after a theft'],
    ],
  },
} as const;

/** The help of the verbs about machines, servers and cluster settings. */
export const machineHelp = {
  'list-machines': {
    examples: [
      ['list-machines -o wide', 'lists the machines with all columns'],
      [
        'list-machines --metadata disk=ssd --state present',
        'lists present machines with this metadata',
      ],
    ],
  },
  metadata: {
    examples: [['metadata set 10.0.0.2 disk=ssd', 'sets a key that MachineMetadata= can require']],
  },
  'metadata set': {
    examples: [['metadata set 1a2b3c4d disk=ssd rack=7', 'sets two keys of a machine']],
  },
  'metadata remove': {
    examples: [['metadata remove 1a2b3c4d rack', 'removes a key']],
  },
  cordon: {
    details:
      'The cordon also lasts through a reboot. Units that are there stay, and can be started and restarted, but "unload" gives up their place. "explain" names the cordon if it keeps a unit off a machine.',
    examples: [
      ['cordon node-3', 'gives a machine no new units'],
      ['cordon --reason "new disk on Monday" node-3', 'records a reason for others to see'],
    ],
  },
  uncordon: {
    examples: [['uncordon node-3', 'gives the machine new units again']],
  },
  drain: {
    details:
      'Services keep running until they are up elsewhere. Units that must not run twice are stopped first, as far as MaxUnavailable= allows. Timers are stopped, and running jobs may finish. The machine takes no units until uncordon. The command waits for the drain, and exits with status 1 if a unit that could have moved has not. Ctrl-C ends only the waiting, and uncordon ends the drain. You can add --force to a drain that is under way.',
    examples: [
      ['drain node-3', 'takes a machine out of service'],
      ['drain node-3 --strict', 'fails if a service has to stay and keeps running'],
      ['drain node-3 --dry-run', 'shows what would become of its units'],
    ],
  },
  disk: {
    details:
      'It lists revisions and caches by project, the data of units, copies that were set aside, images, local backups, the files for the rollback of an update, and the journal. --free removes no data, copies, backups or logs. The revisions that it removes are gone on all machines, so "rollout undo" cannot return to them. The running revision, the last working one and the one before them stay. It exits with status 1 if a machine or a part could not be measured.',
    examples: [
      ['disk', 'shows what uses the disk of each machine'],
      ['disk node-3 --free', 'makes room there, and says what it has removed'],
    ],
  },
  move: {
    details:
      'The unit moves as in a drain, even with MaxUnavailable=0. Units that MachineOf= ties to it move too. If it fails on the new machine, it stays on the old one. For a stateful unit, the cluster copies its StateDirectory= and named volumes with rsync, stops the units, copies and verifies the rest, and starts them on the new machine. If they fail there before they have written anything, they go back. That goes on if musterctl ends. Ctrl-C cancels it until the copy is verified. If the data cannot be copied, as from a dead machine, the move needs --without-data.',
    examples: [
      ['move ledger node-1', 'moves a service to this machine'],
      ['move shop-db node-1', 'moves a stateful unit and its data'],
    ],
  },
  data: { examples: [['data', 'lists the units with Backup=, and the age of their backups']] },
  'data list': {
    details:
      'With a unit, it reads the repository, which needs an admin. A new series begins after a move, a restore or an empty start, and snapshots expire only within the current one.',
    examples: [['data list wiki-db', 'lists the snapshots of a unit']],
  },
  'data backup': {
    details: 'It runs the job NAME-backup.service and prints its log, as "musterctl run" does.',
    examples: [['data backup wiki-db', 'takes a snapshot now']],
  },
  'data restore': {
    details:
      "It downloads the snapshot, stops the units that share the backup, renames their old data, and starts them with the new data. Without --to, it takes the unit's machine, or lets the scheduler choose if that is unreachable. If that fails, the old data return, unless the units have written to the new ones. The cluster goes on if musterctl ends. Ctrl-C cancels the restore during the download.",
    examples: [
      ['data restore wiki-db', 'restores the latest snapshot'],
      [
        'data restore wiki-db --to node-2 --snapshot 1a2b3c4d',
        'chooses the machine and the snapshot',
      ],
      ['data restore staging-wiki-db --from wiki-db', "fills staging with production's data"],
      ['data restore --empty wiki-db', 'gives up data that are lost, and starts the unit'],
    ],
  },
  'data get': {
    details: 'It writes to the standard output, and changes nothing.',
    examples: [['data get wiki-db pages/home.txt', 'prints a file of the latest snapshot']],
  },
  'data repair': {
    details:
      'It reads all data, drops what is unreadable, and runs a backup, which uploads what the machine still has. Snapshots that still lack data are replaced with partial ones. It also accepts the loss of a repository.',
    examples: [['data repair wiki-db', 'ends the problem of a damaged repository']],
  },
  'data accept': {
    details:
      'After a start that may have been empty, a restore passes over the newer snapshots. This command declares the present data to be the right ones, and takes a snapshot, which becomes the default. It removes no snapshot, and needs an admin.',
    examples: [['data accept wiki-db', 'keeps a directory that you have copied to another disk']],
  },
  'data status': {
    details:
      'It lists the latest operation of each unit, until a week after its end, or as long as it can be undone. Below them are the copies that moves and restores have left on the machines, with the time since their last write. As JSON, it has the operations, or the copies with --copies.',
    examples: [
      ['data status', 'shows how far they are, or why they have failed'],
      ['data status --copies -o json', 'lists the copies for a script'],
    ],
  },
  'data cancel': {
    details:
      'A move can be canceled until its copy is verified, and a restore until its download is complete. With --force, nothing is undone, and stopped units stay stopped.',
    examples: [['data cancel shop-db', 'lets the unit run on with its old data']],
  },
  'data undo': {
    details:
      'It stops the units, renames their present data, and starts them with the data from before the restore, on the machine that has those. Nothing is deleted. It also ends a restore that has failed halfway.',
    examples: [['data undo wiki-db', 'undoes a restore of the wrong snapshot']],
  },
  'data use-copy': {
    details:
      'It stops the units, renames their present data, and starts them with the copy, on the machine that has it. Nothing is deleted, and the present data become another copy.',
    examples: [
      ['data use-copy wiki-db web1:left', 'goes back to the data on a machine that has returned'],
    ],
  },
  'data remove-copy': {
    details:
      'It refuses a copy that a unit or an unfinished move or restore may need. After an interruption, "data status" lists the rest as incomplete, and the command removes that too.',
    examples: [
      [
        'data remove-copy wiki-db web1:moved-20270101T120000Z',
        'frees the room that a move has left in use',
      ],
    ],
  },
  servers: { examples: [['servers', 'shows which servers vote and respond']] },
  'servers list': {
    details:
      'The last line says how many more servers may fail. Without a majority, ask a server, because workers get no reports then. It also lists the members of an external etcd. What it shows does not change the exit status.',
    examples: [['servers list -o wide', 'adds the ids, and the maintenance that is due']],
  },
  backup: {
    details:
      'The file has the keys of the cluster and all secrets, so whoever reads it can be root on all machines. It lacks the data that units write, such as databases: see "musterctl data". It needs an admin and a server, but no majority. Each server also saves a backup without uploaded files after changes, in /var/lib/muster/backups.',
    examples: [
      ['backup shop.backup', 'saves the cluster with its uploaded files'],
      ['backup shop.backup --recipient age1…', 'encrypts it for a key of age-keygen'],
    ],
  },
  'backup-storage': { examples: [['backup-storage set restic.env', 'turns off-site backups on']] },
  'backup-storage set': {
    details:
      'The file has RESTIC_REPOSITORY=, RESTIC_PASSWORD= and the keys of the storage: AWS_ACCESS_KEY_ID= and AWS_SECRET_ACCESS_KEY= for S3, or SFTP_KEY= and SFTP_HOST_KEY= for SFTP. The cluster is backed up there after changes and every six hours. Projects with Backup= use it too, unless they have their own secret. The servers and the machines of such units need restic.',
    examples: [['backup-storage set restic.env', 'also waits for the first backup']],
  },
  'backup-storage show': { examples: [['backup-storage show', 'also says why a backup fails']] },
  'backup-storage run': {
    examples: [['backup-storage run', 'waits until the backup is verified']],
  },
  'backup-storage off': { examples: [['backup-storage off', 'deletes no snapshot']] },
  accept: {
    details:
      'After a restore, scheduling is paused until you accept it. A unit that the backup would stop or restart is left alone, as an unmanaged unit. Where musterd does not trust its etcd, run this as root on that machine. If it is interrupted, run it again.',
    examples: [
      ['accept', 'says what will happen, asks, and resumes scheduling'],
      ['accept --save kept', 'writes the files of the unmanaged units into kept/'],
      ['accept --replace api', 'stops the unmanaged api.service, or reverts it to the backup'],
    ],
  },
  notify: { examples: [['notify set --webhook url.txt', 'reports what goes wrong']] },
  'notify set': {
    details:
      'The leader reports when a problem that "status" shows begins and ends. The format is initially json, and --after can be at most a day. URLs are secrets, so they come from files and are never shown. A setting that you leave out stays as it is.',
    examples: [
      ['notify set --webhook url.txt', 'posts JSON to the URL in url.txt'],
      ['notify set --unit alert', 'runs alert.service for each message'],
      ['notify set --heartbeat -', 'asks for a URL to call each minute'],
    ],
  },
  'notify show': { examples: [['notify show', 'also lists the open problems']] },
  'notify test': { examples: [['notify test', 'fails if a receiver does not respond']] },
  'notify off': { examples: [['notify off', 'also drops what is not delivered']] },
  reboot: {
    details:
      'Machines are taken in the order of zone and name. The slots of "updates" say how many may be out at once, by default one. A slot is free again when its machine has stayed healthy for a while. The window and a pause of "updates" are ignored. --force never costs etcd its majority, and respects inhibitors, which --dry-run cannot see. A machine that was cordoned or drained is cordoned afterwards. The exit status is 1 if a machine gets a problem, or uncordon cancels its reboot. Ctrl-C ends only the waiting.',
    examples: [
      ['reboot node-1 node-2', 'reboots two machines while their services stay up'],
      ['reboot node-1 --dry-run', 'shows what would move, be down, or stand in the way'],
    ],
  },
  updates: { examples: [['updates', 'shows what needs an update, a reboot or a restart']] },
  'updates show': {
    examples: [['updates show -o json', 'prints it as JSON, with all settings']],
  },
  'updates set': {
    details:
      'install is all or security, and lets muster install updates with apt; off ends that. soak is how long the first machine serves with new packages before the others follow (default: 12h). rollback is packages, on or off (default: packages). With packages, a machine rolls back a failed update; on also adds a boot entry for a system that fails to boot. release is the codename of the next release of Debian, and upgrades the machines to it; this needs install=all, and a rollback or --force. slots is how many machines may be out at once (default: 1). zone is a metadata key; machines that are out together have the same value. window is [DAYS] HH:MM/LENGTH [TIME-ZONE], by default daily and in UTC. settle is how long a machine has to stay healthy after its reboot (default: 60s). An empty value removes release, zone or window.',
    examples: [
      ['updates set slots=1', 'reboots one machine after the other, at any time'],
      ['updates set install=all window=02:00/4h', 'also installs packages, at night'],
      ['updates set release=trixie', 'upgrades the machines from Debian 12 to 13, one at a time'],
      ["updates set 'window=Sat 02:00/4h Europe/Berlin'", 'reboots only early on Saturdays'],
      ['updates set workers slots=3 zone=az', 'sets this for machines with update-group=workers'],
    ],
  },
  'updates pause': { examples: [['updates pause', 'pauses the default group']] },
  'updates resume': { examples: [['updates resume workers', 'resumes this group']] },
  'updates start': {
    details:
      'The machines download their updates and install them in turn. The first one still has to pass its soak. A rollout that is under way keeps its versions. After a failure, the machine that has failed goes first, unless it has rolled the update back.',
    examples: [['updates start', 'updates the default group now']],
  },
  'updates accept': {
    examples: [['updates accept', 'ends the soak, or continues after a false alarm']],
  },
  'updates abandon': {
    examples: [['updates abandon', 'keeps a bad update from the other machines']],
  },
  'updates undo': {
    details:
      'This works until the soak has ended, unless the update was installed with rollback=off. The canary is drained, gets its old files back, reboots and serves again. The rollout stays stopped until "updates start", or until one of the packages has a later version.',
    examples: [['updates undo', 'rolls back an update whose harm muster has not noticed']],
  },
  'updates skip': {
    details:
      'All packages of the same source package are left out, and so are the updates that need them. Later versions are installed as usual. A machine that has the version already keeps it. A skipped security update still becomes overdue.',
    examples: [
      ['updates skip openssl', 'installs the other updates without this version of OpenSSL'],
    ],
  },
  'updates unskip': { examples: [['updates unskip openssl', 'lets the next rollout install it']] },
  'updates off': { examples: [['updates off', 'turns automatic updates off']] },
  machine: {
    examples: [['machine forget 1a2b3c4d', 'removes the records of a machine that is gone']],
  },
  'machine forget': {
    details:
      'Their units are placed on other machines, but those with data there wait for "data restore". Only replicas, which are instances with Backup=no, begin empty. A unit that no other machine can take runs nowhere. The settings of these machines are removed too. A present machine is refused. One that comes back later counts as new, and stops the units that it still runs. In a cluster made by setup or init, it has to join again.',
    examples: [
      ['machine forget 1a2b3c4d', 'shows its units, asks, and removes it'],
      ['machine forget --yes 1a2b3c4d 5e6f7a8b', 'removes two machines without asking'],
    ],
  },
  brake: {
    examples: [
      ['brake', 'shows whether units of unreachable machines are held back'],
      ['brake release', 'shows these units, asks, and places them elsewhere'],
    ],
  },
  rebalance: {
    examples: [
      ['rebalance --dry-run', 'shows what would be moved'],
      ['rebalance', 'shows the moves, makes them, and waits'],
      ['rebalance stop', 'begins no more moves'],
    ],
  },
  'rebalance run': {
    details:
      'Units move to machines that fit their preferences better, spread them better, or are clearly less loaded. A service keeps running until it is up on its new machine. Timers, sockets, mounts and units with OnPartition=stop are stopped first. Units move one after the other, and no more move if one fails on its new machine. Nothing moves while a machine is unreachable. Ctrl-C ends only the waiting.',
    examples: [
      ['rebalance --max 1', 'makes only the first move'],
      ['rebalance --at-once 4 --no-block', 'makes four moves at a time, without waiting'],
    ],
  },
  'rebalance stop': {
    details: 'Moves that have begun are completed. It also clears a rebalance that has failed.',
    examples: [['rebalance stop', 'begins no more moves']],
  },
  'servers maintain': {
    details:
      'The servers restart and defragment etcd by themselves, one at a time. With fewer than three voters that pauses etcd, so they wait for this command if the pause could stop units with OnPartition=stop. It also repeats work that has failed.',
    examples: [['servers maintain', 'does all that is due, and waits']],
  },
  'brake show': {
    details:
      'Failover is paused when at least three machines are unreachable, and they outnumber the present ones. It resumes when they are back.',
    examples: [['brake show -o json', 'prints it as JSON']],
  },
  'brake release': {
    details:
      'If you name machines, the units of the others stay held back. If a machine comes back and vanishes again, the pause applies to it again.',
    examples: [
      ['brake release', 'shows the units that are held back, asks, and places them elsewhere'],
      ['brake release --yes 1a2b3c4d', 'accepts the loss of one machine without asking'],
    ],
  },
  cluster: {
    examples: [['cluster', 'shows the settings of the cluster']],
  },
  'cluster show': {
    examples: [['cluster show -o json', 'prints it as JSON']],
  },
  'cluster finish-upgrade': {
    details:
      'It locks the previous release out for good, and turns on what is new in this one. Run it only when every machine is upgraded, also those that are off or have no agent. A cluster that init or setup has made needs no confirmation.',
    examples: [['cluster finish-upgrade', 'finishes the upgrade, or says what it waits for']],
  },
  'cluster checklist': {
    details:
      'The items are a trusted certificate, alerts, off-site backups, OS updates, the firewall, encryption between public addresses, and the backups of stateful units. A missing one changes no exit status and sends no alert.',
    examples: [['cluster checklist', 'prints a command for each missing item']],
  },
  'cluster set': {
    details: [...Object.values(otherSettings), encryption].map(({ help }) => help).join(' '),
    examples: [
      ['cluster set placement=pack', 'fills one machine after the other'],
      ['cluster set placement=spread', 'chooses the least loaded machine again'],
      ['cluster set firewall=on', 'closes the ports of units to outsiders'],
      ['cluster set encryption=on', 'encrypts the traffic between machines'],
      ['cluster set etcd=large', 'restarts etcd with other settings, one server at a time'],
    ],
  },
  ssh: {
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
} as const;
