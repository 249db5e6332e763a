import { parseArgs } from 'node:util';
import { manualPage } from '@muster/core/runtime/manual';
import { closestWord } from '@muster/core/text/suggestions';
import type { DaemonFlags } from '@muster/host/config/resolve-config';

/** The parsed arguments. For `misuse`, the caller prints the message and exits with status 2. */
type CommandLine =
  | {
      readonly type: 'run' | 'check' | 'remove-names' | 'remove-tunnel';
      readonly flags: DaemonFlags;
    }
  | { readonly type: 'help' | 'version' }
  | { readonly type: 'misuse'; readonly message: string };

export const usageText = `Usage: musterd [options]

Runs the units that are assigned to this machine, and serves the API for musterctl. While
this machine is the leader, it also assigns units to machines.

  --config FILE    read this file instead of /etc/muster/musterd.yaml
                   (with --user: ~/.config/muster/musterd.yaml)
  --dev            run a cluster of one machine with its own etcd; needs no configuration
  --user           use this user's systemd and directories instead of the system's
  --state DIR      keep state in DIR instead of /var/lib/muster
                   (with --user: ~/.local/state/muster)
  --accept-store   accept an etcd that was wiped, restored or exchanged,
                   and stop the units that it lacks
  --check          check the configuration and certificates, and exit
  --remove-names   remove the service discovery names from the hosts files and exit;
                   stop musterd first
  --remove-tunnel  remove the encrypted tunnel and exit; stop musterd first
  --version        print the version and exit
  --help           print this help and exit

On SIGHUP, musterd reloads its configuration. Some keys take effect only after a restart.
The .deb, RPM and system extension install musterd(8). For keys and MUSTER_ variables, see
${manualPage('docs/reference/generated/configuration.md')}.
`;

const options = {
  config: { type: 'string' },
  dev: { type: 'boolean' },
  user: { type: 'boolean' },
  state: { type: 'string' },
  'accept-store': { type: 'boolean' },
  check: { type: 'boolean' },
  'remove-names': { type: 'boolean' },
  'remove-tunnel': { type: 'boolean' },
  version: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

/** @param args - without the name of the program */
export function parseCommandLine(args: readonly string[]): CommandLine {
  const { values, tokens } = tokenize(args);
  for (const token of tokens) {
    const problem = misuse(token);
    if (problem !== null) return { type: 'misuse', message: `musterd: ${problem}` };
  }
  if (values.help === true) return { type: 'help' };
  if (values.version === true) return { type: 'version' };
  const text = (value: string | boolean | undefined): string | null =>
    typeof value === 'string' ? value : null;
  const action = (['remove-names', 'remove-tunnel'] as const).find((name) => values[name]) ?? 'run';
  return {
    type: values.check === true ? 'check' : action,
    flags: {
      config: text(values.config),
      dev: values.dev === true,
      user: values.user === true,
      state: text(values.state),
      acceptStore: values['accept-store'] === true,
    },
  };
}

type Token = ReturnType<typeof tokenize>['tokens'][number];

function tokenize(args: readonly string[]) {
  return parseArgs({ args: [...args], options, strict: false, tokens: true });
}

/** Returns what is wrong with one argument, or null if it is valid. */
function misuse(token: Token): string | null {
  if (token.kind === 'positional') return 'it takes only options; see musterd --help';
  if (token.kind === 'option-terminator') return null;
  if (!Object.hasOwn(options, token.name)) {
    const known = closestWord(token.name, ['config', ...Object.keys(options)]);
    return `unknown option ${token.rawName}; the nearest is --${known}`;
  }
  const takesValue = token.name === 'config' || token.name === 'state';
  if (!takesValue) {
    return token.value === undefined ? null : `option --${token.name} takes no value`;
  }
  const isMissing = !token.value || (!token.inlineValue && token.value.startsWith('-'));
  const what = token.name === 'config' ? 'a file' : 'a directory';
  return isMissing ? `option --${token.name} needs ${what}` : null;
}
