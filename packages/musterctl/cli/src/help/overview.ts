/** The text of `musterctl --help`. It has to fit on a screen of 24 lines and 80 columns. */
export const overviewHelp = `Usage: musterctl [options] VERB …

Runs systemd units on a cluster. NAME is a unit, a template or a project.
Units:
  submit FILE…       store unit files; "start" also runs them on a machine
  restart UNIT       restart a unit; see also stop, scale and destroy
  list-units [NAME]  list the instances and their machines (also: ps)
  status [NAME]      show what runs, and what is wrong; see also web and events
  logs NAME          show the logs; -f follows them (also: journal)
Projects, which are directories of unit files:
  new [STACK]        make a project of your units, or for node, php and others
  apply DIRECTORY    deploy a project or Compose file; "plan" previews it
  rollout [PROJECT]  show the progress of deploys; "rollback" reverts the last
  run UNIT -- CMD    run a command with the files and secrets of a unit
  env set PROJECT …  set a variable; see also env import and secret set
Machines:
  setup HOST…        make a cluster of servers over ssh, or add to it
  list-machines      list the machines; "top" and "disk" show what they use
  drain MACHINE      move its units away; see also uncordon and reboot
  updates            show or set up rolling OS updates

"help VERB" has options and examples, and "help --all" lists all verbs.
Manual: "musterctl help topics" lists its pages. "help Route=" shows an option.
`;
