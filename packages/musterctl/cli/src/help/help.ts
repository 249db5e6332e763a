import type { Command } from 'commander';
import { manualTopic } from '@muster/core/runtime/manual';
import { verbSynonyms } from '@muster/cli-base/args/habits';
import type { ProgramName } from '@muster/cli-base/args/program-name';
import { authVerbsHelp, namesAndSecretsHelp } from './access-help.ts';
import { machineHelp, setupHelp } from './machine-help.ts';
import { overviewHelp } from './overview.ts';
import { builtInTitles, pagesAbout, topicLines } from './topics.ts';
import type { PageTitle } from './topics.ts';
import { readOnlyVerbsHelp, projectHelp, unitChangeHelp } from './unit-help.ts';

interface VerbHelp {
  /** More text for the help of the verb itself. */
  readonly details?: string;
  /** Example commands without the program's name, each with a description. */
  readonly examples: readonly (readonly [command: string, does: string])[];
}

export const otherVerbsHeading = 'Other:';

const otherHelp = {
  'fd-forward': {
    details:
      '--tunnel runs this on the other host. It ends when the other end of the socket has finished sending.',
    examples: [
      ['fd-forward /run/muster/muster.sock', 'connects a pipe or ssh with the API of this machine'],
    ],
  },
  verify: {
    details:
      'Nothing is stored, and musterd need not run. An unknown option in [X-Fleet] is an error here, and only a warning for other verbs, although plan and apply refuse one that looks misspelt. If systemd is installed, "systemd-analyze verify" checks the files too: a file that it refuses is an error, and a line that it ignores is a warning. The exit status is 1 if there are errors, and 0 if there are only warnings.',
    examples: [
      ['verify units', 'checks all unit files of a directory'],
      ['verify units/web@1', 'checks a template as one of its instances'],
      ['verify -o json units/web.service', 'prints the findings as JSON'],
    ],
  },
  completion: {
    details:
      'The script completes verbs, options and their values, also for the name fleetctl. It asks the cluster for units, machines and metadata, and waits a second at most. For bash, save it as /etc/bash_completion.d/musterctl, or add "source <(musterctl completion bash)" to ~/.bashrc. For zsh, save it as _musterctl in a directory of $fpath, or source it in ~/.zshrc after compinit. For fish, save it as ~/.config/fish/completions/musterctl.fish, and link fleetctl.fish to it.',
    examples: [
      ['completion bash', 'prints the script for /etc/bash_completion.d/musterctl'],
      ['completion zsh', 'prints the script for a file _musterctl in $fpath'],
      ['completion fish', 'prints the script for ~/.config/fish/completions/musterctl.fish'],
    ],
  },
  version: {
    examples: [['version', 'prints the version of this program']],
  },
} as const;

/** The verbs under each heading of `help --all`. The rest is under `otherVerbsHeading`. */
const verbsByHeading = {
  'Projects:': 'new plan apply sync unfollow rollout limits preview',
  'Inspecting and monitoring:':
    'cat status explain journal events top disk web list-units list-unit-files list-timers files notify',
  'Single units:': 'submit load start stop unload restart run exec scale destroy move data',
  'Machines and scheduling:':
    'list-machines metadata cordon uncordon drain reboot updates machine brake cluster rebalance ssh',
  'Servers and backups:': 'servers backup backup-storage restore recover accept',
  'Networking:': 'names routes port-forward',
  'Secrets and access:': 'credential env token login context certificate',
  'Setting up machines:': 'setup init join leave set-address',
};

/** The pages of the verbs whose names would lead to no page, or to one about something else. */
const topicsByVerb: Readonly<Record<string, readonly string[]>> = {
  drain: ['guides/maintenance'],
  env: ['guides/secrets'],
  reboot: ['guides/maintenance'],
  updates: ['guides/os-updates', 'guides/reboots', 'reference/updates'],
};

/** The subcommands that run when none is named. The help of their verb includes theirs. */
const defaultSubcommands = new Set(['rollout show', 'rebalance run']);

const exitStatusHelp = {
  musterctl: `
Exit status:
  0  done
  1  the command failed, in whole or in part
  2  the command line is not valid
  3  the cluster cannot be reached
  4  with --exit-code: there is something to do or to fix`,
  fleetctl: `
Exit status:
  0  done
  1  the command failed, in whole or in part, or the cluster cannot be reached
  2  the command line is not valid`,
};

/** The help of each verb, by a key such as `metadata set`. A test checks that none is missing. */
export const verbHelp: Readonly<Record<string, VerbHelp>> = {
  ...unitChangeHelp,
  ...setupHelp,
  ...projectHelp,
  ...readOnlyVerbsHelp,
  ...machineHelp,
  ...namesAndSecretsHelp,
  ...authVerbsHelp,
  ...otherHelp,
};

/** Sets the help of the program itself. Call it last, or the verbs inherit the overview. */
export function addProgramHelp(program: Command, programName: ProgramName, isAll: boolean): void {
  if (programName === 'musterctl' && !isAll) {
    program.configureHelp({ formatHelp: () => overviewHelp });
    return;
  }
  program.addHelpText('after', exitStatusHelp[programName]);
  program.addHelpText('after', `\nManual:\n  "${programName} help topics" lists its pages.`);
}

/** Adds groups, details and examples to the help of all verbs below `command`. */
export function addHelp(command: Command, programName: ProgramName): void {
  for (const verb of command.commands) {
    const path = verbPath(verb);
    const help = verbHelp[path];
    if (help === undefined) continue;
    if (command.parent === null) verb.helpGroup(headingOf(path));
    const summary = verb.description();
    const details = help.details === undefined ? '' : ` ${help.details}`;
    verb.summary(summary).description(`${sentence(summary)}${details}`);
    addHelp(verb, programName);
    if (defaultSubcommands.has(path))
      command.addHelpText('after', () => `\nThe default command:\n${verb.helpInformation()}`);
    verb.addHelpText('after', () => exampleText(help, programName) + manualText(verb, programName));
  }
}

function headingOf(verb: string): string {
  const found = Object.entries(verbsByHeading).find(([, all]) => all.split(' ').includes(verb));
  return found?.[0] ?? otherVerbsHeading;
}

/** Returns the words of the verb on the command line, such as `metadata set`. */
export function verbPath(verb: Command): string {
  const above = verb.parent?.parent === null ? '' : `${verb.parent?.name()} `;
  return `${above}${verb.name()}`;
}

function sentence(summary: string): string {
  return `${summary.slice(0, 1).toUpperCase()}${summary.slice(1)}.`;
}

function exampleText({ examples }: VerbHelp, programName: string): string {
  const lines = examples.flatMap(([command, does]) => [
    `  ${programName} ${command}`,
    `      ${does}`,
  ]);
  return ['', 'Example:', ...lines].join('\n');
}

function manualText(verb: Command, programName: string): string {
  const pages = pagesOf(verb);
  return pages.length === 0 ? '' : `\n\nManual:\n${topicLines(pages, `${programName} help `)}`;
}

/** The default is the pages that are called like the verb, because `help VERB` hides them. */
function pagesOf(verb: Command): PageTitle[] {
  const path = verbPath(verb);
  const topics = topicsByVerb[path];
  if (topics !== undefined)
    return builtInTitles().filter((page) => topics.includes(manualTopic(page.path)));
  const synonyms = [...verbSynonyms].filter(([, verbs]) => verbs.join(' ') === path);
  const aliases = path.includes(' ') ? [] : verb.aliases();
  return pagesAbout(builtInTitles(), [path, ...aliases, ...synonyms.map(([word]) => word)]);
}
