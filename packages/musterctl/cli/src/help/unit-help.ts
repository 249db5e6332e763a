const waiting =
  'The command waits until the units have reached their state, and prints a line for each. Ctrl-C ends only the waiting.';
const naming =
  "A name without a type is a service. {1..5} and {a,b} are expanded, also in quotes. Patterns such as 'web@*' match units of the cluster.";

/** The help of the verbs that change units. */
export const unitChangeHelp = {
  submit: {
    details:
      'If one file is refused, nothing is stored. If the cluster has a different file of the same name, you need --replace, which restarts a launched unit.',
    examples: [
      ['submit units/web@.service', 'stores a template'],
      ['submit --replace units', 'stores all unit files of a directory, and replaces old ones'],
    ],
  },
  load: {
    details: `Use it for a service that a timer, a socket or a path starts. A launched unit is stopped. Loading a template with Global=true puts its file on every machine. ${waiting}`,
    examples: [
      ['load units/cleanup-tmp.service', 'puts a service on a machine, for its timer to start'],
    ],
  },
  start: {
    details: `Unit files are stored first. An instance uses the template beside its path, or else the one in the cluster. A unit that has failed or was stopped is started again. A running unit, a finished oneshot and a failed job with Once=yes are left alone. A unit with a health check counts as launched when it first passes, and the command fails if it is unhealthy. --dry-run exits with status 1 if a unit would find no machine. ${naming} ${waiting}`,
    examples: [
      ['start units/web.service', 'stores a unit file and runs it'],
      ['start units/web@{1..3}', 'runs three instances of units/web@.service'],
      ['start --no-block web@4', 'runs an instance of a stored template, without waiting'],
      ['start --dry-run units/web@{1..3}', 'says where they would go, and starts nothing'],
    ],
  },
  stop: {
    details: `This includes units that a timer, a socket or another unit has started, which may start them again. Stopping a failed unit clears its failure, unless it has \`Once=yes\`. ${naming} ${waiting}`,
    examples: [
      ['stop web@3', 'stops one instance; it stays loaded on its machine'],
      ["stop 'web@*'", 'stops all of them'],
    ],
  },
  unload: {
    details: `The unit file stays in the cluster. ${naming} ${waiting}`,
    examples: [['unload web@3', 'stops an instance and takes it off its machine']],
  },
  run: {
    details:
      "The command has the unit's user, secrets and files. Ctrl-C and --timeout stop it. Options stand before the command. The name web means the first that exists of web.service, web@.service and web.timer. The exit status is the command's, or 125 if nothing was started, or 255 if the result is unknown.",
    examples: [
      ['run web -- ./manage migrate', 'runs a command beside the service'],
      ['run nightly', 'runs the job of a timer now'],
    ],
  },
  exec: {
    details:
      "The command gets your terminal or standard input. Ctrl-C and --timeout stop it. Options stand before the command. The exit status is the command's, or 125 if nothing was started, or 255 if the result is unknown.",
    examples: [
      ['exec shop-db psql -U postgres', 'opens the client in the container of a database'],
      ['exec shop-web', 'opens a shell'],
    ],
  },
  restart: {
    details: `A unit that is only loaded is started. ${naming} ${waiting}`,
    examples: [
      ['restart web@1', 'restarts an instance on its machine'],
      ["restart --rolling 'web@*'", 'restarts all instances, one after the other'],
      ['restart node-report --machine 10.0.0.2', 'restarts a global unit on one machine only'],
    ],
  },
  scale: {
    details: `Instances are numbered from 1. Missing ones are started. Those with higher numbers are destroyed after a confirmation. Instances without a number, such as web@blue, are left alone. ${waiting}`,
    examples: [
      ['scale units/web@ 3', 'runs web@1 to web@3 of units/web@.service, and no others'],
      ['scale --dry-run web@ 5', 'says where web@4 and web@5 would go'],
      ['scale --yes web@ 1', 'destroys all but web@1 without asking'],
    ],
  },
  destroy: {
    details: `On a terminal it asks first if a pattern matches several units, or a stateful unit is running. ${naming} ${waiting}`,
    examples: [
      ["destroy 'web@*'", 'removes all instances, and the template'],
      ['destroy --block-attempts 5 web@1', 'waits for 10 seconds at most'],
      ['destroy --project shop', 'shows the units of a project, asks, and removes them'],
    ],
  },
} as const;

/** The help of the verbs that apply directories of unit files. */
export const projectHelp = {
  new: {
    details:
      'It needs no cluster, and prints the steps that are left before the first deploy. In a folder of unit files it writes muster.yaml, which launches what systemd would start at boot. For an application it finds the stack, and writes the folder "units". If that exists, --with, --migrate, --worker, --cron, --start and --check add to it, and --update lets it follow the application. Both keep your edits, and write nothing if a change does not merge. For node, nextjs, django and php it also writes a .musterignore, unless there is one. node, nextjs and django are built on a machine at each apply, and the first two bring their own Node.js. "new postgres" writes the folder "postgres" instead. "new sync" adds a job to the folder "sync", which deploys each push to a repository, with the rights of --as-deployer if that is given.',
    examples: [
      ['new', 'makes a project of the application or the unit files in this folder'],
      ['new node --host shop.example.com', 'writes the units for a Node.js program'],
      ['new node --with postgres --migrate bin/migrate', 'adds a database and its migration'],
      ['new node --worker bin/jobs --check /up', 'adds a background worker, and checks /up'],
      ["new --cron '0 3 * * * node report.js'", 'adds a nightly job, also to an existing project'],
      ['new --update', 'follows the application, and renews the scripts and Node.js'],
      ['new container --dockerfile docker/Dockerfile', 'lets a machine build that Dockerfile'],
      ['new postgres', 'writes a PostgreSQL that is replicated on three machines'],
      ['new sync git@git.example:shop.git --path units', 'lets the cluster follow a repository'],
      ['new static --project docs', 'writes the project docs, which serves the folder dist'],
    ],
  },
  plan: {
    details:
      'It lists new units with their machines, restarts with their reasons, removed units, and changes that were made by hand. It warns of hosts that would lose their route or proxy. Nothing is built or stored. The exit status is 1 if an apply would be refused.',
    examples: [
      ['plan units production', 'compares a directory and an overlay on it with the cluster'],
      [
        'plan --exit-code --reset units',
        'also exits with status 4 if something was changed by hand',
      ],
    ],
  },
  apply: {
    details:
      'If muster.yaml has "build:" and the sources are new, it first builds them on a machine. It shows the plan and asks; without a terminal it needs --yes or --plan. Changed instances get a rolling update, and deleted units without data are destroyed. If a unit fails, the cluster returns to the last completed revision, unless that could harm data. It waits until the rollout is done, or else rolled back or stuck (exit status 1), even if there was nothing new to store. Ctrl-C and --timeout end the waiting, not the rollout or its rollback.',
    examples: [
      ['apply units', 'shows the plan, asks, and carries it out'],
      ['apply --yes --prune units', 'does not ask, and also destroys deleted units with data'],
      ['apply --no-atomic units', 'leaves a failure in place, for a look at it'],
      ['apply --rebuild units', 'builds again, although the sources have not changed'],
      ['apply compose.yaml', 'runs the services of a Compose file on one machine'],
      ['apply --env staging units', 'deploys the directory again, with the prefix staging-'],
      ['apply --plan 8d1f03a units', 'carries out the plan that was reviewed, or nothing'],
    ],
  },
  sync: {
    details:
      "It applies one commit and ends. It fetches with this machine's git, asks nothing and does not wait for the rollout. If the unit files are those of the last sync, it only says where the cluster differs, and --reset reverts that. A commit that was rolled back is not deployed again. The git host gets one minute to answer and five to send the commit, or the time of --timeout. To deploy each push, use `new sync`, which writes a timer that runs it in the cluster.",
    examples: [
      ['sync --path units git@git.example:shop.git', 'applies the latest commit, once'],
      ['sync --reset --tag live git@git.example:shop.git', 'also reverts changes by hand'],
    ],
  },
  unfollow: {
    details:
      "First remove the project's sync units, or stop their timer. The project's own units run on. It follows again as soon as a timer syncs it.",
    examples: [['unfollow shop', 'ends the problem that its syncs have stopped']],
  },
  rollout: {
    examples: [
      ['rollout', 'lists the projects, and how far each one is'],
      ['rollout shop', 'shows the units that the last apply of a project changes'],
      ['rollout undo shop', 'rolls back that apply'],
    ],
  },
  'rollout show': {
    details:
      'A rollout is stuck when something is left to do, and nothing is under way. For a project named history, undo, retry, log, wait, show or help, you cannot leave out "show".',
    examples: [['rollout show shop -o json', 'prints a rollout with its units as JSON']],
  },
  'rollout history': {
    details: 'The cluster keeps the last 10 revisions, and the last completed one.',
    examples: [['rollout history shop', 'shows who applied which commit']],
  },
  'rollout undo': {
    details:
      'This is a new revision with the unit files of an earlier one. It brings back no data, and a second rollback can revert the first. After an automatic rollback, it changes nothing unless you name a revision. It shows the plan, asks and waits as apply does; without a terminal it needs --yes only if it has --prune and destroys units.',
    examples: [
      ['rollout undo shop', 'goes back to the last completed revision before the present one'],
      ['rollout undo shop 11', 'goes back to revision 11, and destroys later units without data'],
    ],
  },
  'rollout log': {
    details:
      "Admins and the project's deployers may read it. If the sync runs as an admin, deployers get only the output of the build. Of a longer output, the last 128 KiB are kept.",
    examples: [['rollout log shop', 'shows why the latest commit is not deployed']],
  },
  'rollout retry': {
    details:
      'Use it when the file was not to blame, for example because a database was down. After an automatic rollback, it deploys the failed revision again. Otherwise it restarts the failed instances, including a job with Once=yes, but of unhealthy ones only the first. Then the rolling update continues. A name means a project if there is one, and an instance stands for its template. It waits as apply does. For a project that follows git, it also lets the next sync try a failed commit again, or deploy one that a rollback holds back. It does not wait for that sync.',
    examples: [
      ['rollout retry shop', 'retries the current revision of a project'],
      ['rollout retry web@', 'retries the rolling update of a template'],
    ],
  },
  'rollout wait': {
    details:
      "It exits with 0 once the commit is deployed, and with 1 if it is refused, fails, is held back by a rollback or is not on the followed branch. If a later commit contains it, that one's result counts. It waits 30 minutes, or as long as --timeout says. A reader may use it.",
    examples: [
      ['rollout wait shop', 'after a push: waits for the commit that is checked out'],
      ['rollout wait --timeout 5m shop 3f9a2c1', 'waits for that commit, for five minutes'],
    ],
  },
  limits: { examples: [['limits', 'lists the quotas of projects, and their use']] },
  'limits list': {
    details:
      'It warns of machines that ignore SocketBindDeny= or cannot enforce --connect, and of projects that no machine can take. A project whose CONNECT is any is not isolated.',
    examples: [['limits list -o wide', 'also shows hosts and machines']],
  },
  'limits set': {
    details:
      'The units of the project then run in a sandbox, and their names begin with that of the project and a dash. New limits need --memory, --cpus and --units, and begin with no ports, no hosts and all machines. Later, what you leave out stays as it is, a list replaces the old one, and an empty text clears it. A new project is isolated: on the machines of the cluster, its units reach only its own ports, those of --connect, and 53, 80 and 443. Instead of an empty text, --connect takes none or any.',
    examples: [
      ['limits set shop --memory 8G --cpus 4 --units 20', 'sets the quota of a project'],
      ['limits set shop --ports 8000-8099', 'gives it ports'],
      ['limits set shop --connect 5432', 'lets it reach this port of another project'],
    ],
  },
  'limits remove': {
    examples: [['limits remove shop', 'frees its prefix, ports and hosts']],
  },
  preview: {
    examples: [['preview remove pr7-shop', 'removes what "apply --env pr7" has deployed']],
  },
  'preview enable': {
    details:
      'The environments pr1, pr2 and so on then run in the sandbox, without backups. Each gets 10 of the ports, and its name before each host, as in pr7.shop.example.com. The first call needs --memory, --cpus, --units and --ports, and takes the hosts, machines and denied addresses from production. Each call prints a new token for the deployer previews-PROJECT, which is valid for 90 days. "limits" lists the previews.',
    examples: [
      ['preview enable shop --memory 8G --cpus 8 --units 30 --ports 9100-9199', 'allows ten'],
    ],
  },
  'preview remove': {
    details:
      'It refuses any project that is not a preview, and succeeds if the preview is already gone. It fails while a machine is down, because data may be left there. The cluster then finishes the removal when the machine is back.',
    examples: [['preview remove --yes pr7-shop', 'does not ask first']],
  },
} as const;

/** The help of the verbs that only show something. */
export const readOnlyVerbsHelp = {
  cat: {
    details: 'Comments and blank lines are not kept in the cluster.',
    examples: [['cat web@1', 'prints the unit file of an instance']],
  },
  status: {
    details:
      'For a project, it shows the revision, URLs, traffic, instances, jobs and problems. For a unit, it prints "systemctl status" from each machine that has the unit, without ssh. Lines that begin with "Muster:" add what systemd does not know. For a template, it counts the instances. If a service and a project have the same name, it shows both, but JSON and the exit status are those of the service. Without a name, it shows the cluster and its problems, which change the exit status only with --exit-code. The exit status for units is 0 if all are active and healthy, 3 if one is not, and 4 if one does not exist or its machine does not respond. With --exit-code, a finished job or a stopped unit is no problem.',
    examples: [
      ['status', 'shows the state of the cluster'],
      ['status shop', 'shows a project, and why its last deploy has failed'],
      ['status web@1', 'shows an instance, wherever it is'],
      ['status node-report --machine 10.0.0.2', 'shows a global unit on one machine'],
    ],
  },
  explain: {
    details:
      'It shows why the scheduler chose a machine, or why each machine cannot take the unit. Machines with the same reason share a line, and at most 20 lines are shown, unless you pass --full. It also works while the cluster has no leader.',
    examples: [
      ['explain web@1', 'says why an instance is on its machine, or on none'],
      ["explain --full 'web@*'", 'explains all instances, with a line for each machine'],
    ],
  },
  journal: {
    details:
      'It needs no ssh. With -f, it follows the unit when it moves, and continues when musterd or the machine comes back. A project, a template, several units, a pattern, --priority or --merge give one merged journal. "logs" is another name for this verb.',
    examples: [
      ['journal --since 5m shop', 'shows five minutes of all units of a project'],
      ['journal -n 50 web@1', 'shows the last 50 lines'],
      ['journal -f --since today web@1', "shows today's lines and new ones, until Ctrl-C"],
      ["journal -f 'web@*'", 'merges the lines of all instances; only musterctl does that'],
    ],
  },
  events: {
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
    details:
      'On a terminal it refreshes every 2 s until Ctrl-C. Otherwise it measures for a second, prints once, and exits with status 1 if a machine gives no figures. 100% is one CPU, and "-" is not measured. I/O needs IOAccounting=yes in the unit.',
    examples: [
      ['top --sort memory', 'shows which unit has the most memory'],
      ["top 'web@*'", 'shows the instances of web@'],
    ],
  },
  web: {
    details: 'It prints a link, and serves the web UI with your rights until Ctrl-C.',
    examples: [
      ['web', 'shows problems, projects, units, machines and events'],
      ['web --read-only --port 8400', 'has no buttons, and a fixed port for ssh -L'],
    ],
  },
  'list-units': {
    details:
      'A unit is listed once for each machine that has it. A unit that should run and has no machine is pending; "explain" says why. JSON has pending units only with --all or --state pending. --state takes several states, such as failed,inactive. --watch keeps the table up to date on a terminal; otherwise it prints each row that changes, and "gone" for a removed one. With --group, the filters select lines, and each line counts all instances of its template: WANTED should be loaded or launched, and FAILED includes unhealthy ones.',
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
    details:
      'LAST is the last trigger on any machine. RESULT is that of the latest run of the job, also of one that was started by hand.',
    examples: [
      ['list-timers', 'lists all timers of the cluster'],
      ['list-timers -o wide nightly', 'also shows the times, and where the job ran'],
    ],
  },
  'list-unit-files': {
    details: 'DSTATE is the desired state, STATE the current one, and TARGET the machine.',
    examples: [
      ['list-unit-files', 'lists all units of the cluster'],
      ["list-unit-files -o name 'web@*'", 'prints names only'],
      ['list-unit-files --state inactive', 'lists the units that run nowhere'],
    ],
  },
  files: {
    details:
      'An upload is what one source of Files= contains. Its replicas are on the machines that should hold every upload. In --fields, these two columns are called tree and keepers. An upload that no unit uses is kept while a revision names it, so that a rollback can bring it back. --full shows whole digests, and all units.',
    examples: [['files -o wide', 'also says how many machines have each upload']],
  },
} as const;
