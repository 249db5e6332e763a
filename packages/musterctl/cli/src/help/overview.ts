import { manualPage } from '@muster/core';

/** The text of `musterctl --help`. It has to fit on a screen of 24 lines and 80 columns. */
export const overviewHelp = `Usage: musterctl [options] VERB …

Runs applications on a cluster. A project is a directory of systemd unit files.
NAME is a project, a unit, or a template for all its instances.

  setup HOST…           make a cluster of servers over ssh, or add to it
  new STACK             write the unit files for node, django, php and others
  apply DIRECTORY       deploy a project or Compose file; "plan" previews it
  status [NAME]         show what runs, and what is wrong
  logs NAME             show the logs; -f follows them (also: journal)
  list-units [NAME]     list the instances and their machines (also: ps)
  rollout [PROJECT]     list the projects, or show the progress of a deploy
  rollout undo PROJECT  roll back the last deploy (also: rollback)
  restart UNIT          restart a unit; see also start, stop, scale and destroy
  run UNIT -- COMMAND   run a command with the files and secrets of a unit
  env set PROJECT KEY   set a variable; see also env import and credential set
  top, events           show resource usage, and what has happened
  web                   open the web UI
  list-machines         list the machines
  help VERB             show the options and examples of a verb
  help --all            list all verbs, global options and exit statuses

Manual:
  ${manualPage('docs/README.md')}
`;
