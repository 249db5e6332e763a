// The page of the options that a sandboxed project may use.
import { defaultAmounts } from '../../packages/core/src/confinement/adapt-service.ts';
import {
  confinementAllowList,
  maxOpenFiles,
  maxTasks,
} from '../../packages/core/src/confinement/allow-list.ts';
import type { Rule } from '../../packages/core/src/confinement/allow-list.ts';
import { defaultLimitOptions } from '../../packages/core/src/confinement/sandbox.ts';
import { fillIntro } from './intro.ts';
import { blocks, code, codeList } from './server-markdown.ts';

const defaultLimit = (option: string): string =>
  code(defaultLimitOptions({ options: [] }).find(({ name }) => name === option)?.value ?? '');

const ownUnits = 'units of the same apply, but no templates';
const network = '`network.target`, `network-online.target` and `nss-lookup.target`';
const ownPort = 'of the project, optionally on `127.0.0.1`, `[::1]`, `0.0.0.0` or `[::]`';
const ownSecret = "a secret with the project's prefix";

/** These texts describe the rules that lack `allows`. The key is the first option of a rule. */
const descriptions: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  Unit: {
    After: `units or templates of the same apply, and ${network}`,
    Before: 'units or templates of the same apply',
    Wants: `${ownUnits}. Also ${network}`,
    Requires: ownUnits,
  },
  Service: {
    ExecCondition:
      "a program of letters, digits and `_./-`, with no prefix except `-`. No `;` may follow a space, even in quotes, so write `sh -c 'a; b'`",
    StateDirectory:
      "the project's names, without `/` or `:`. `RuntimeDirectory=` could fill the host's `/run`, so put sockets into `CacheDirectory=`",
    WorkingDirectory: 'one of these directories, a destination of `Files=`, or a folder in them',
    LoadCredential: '`shop-NAME` or `ID:shop-NAME`. No option may name another secret',
    EnvironmentFile:
      'a relative path such as `app.env`, `/run/credstore/shop-NAME` or `/run/muster/machine.env`',
    MemoryMax: `a size of at least \`1M\`. The default is \`MemoryMax=${defaultAmounts.MemoryMax}\``,
    CPUQuota: `a whole percentage (default ${code(defaultAmounts.CPUQuota)})`,
    TasksMax: `up to ${maxTasks} (default ${defaultLimit('TasksMax')})`,
    LimitNOFILE: `up to ${maxOpenFiles} (default ${defaultLimit('LimitNOFILE')})`,
  },
  Timer: { Unit: ownUnits },
  Socket: { ListenStream: `a port ${ownPort}`, Service: ownUnits },
  'X-Fleet': {
    MachineOf: "names and patterns with the project's prefix",
    Ports: `TCP and UDP ports ${ownPort}. \`auto\` takes the project's ports from the highest down, and single ports last, so give fixed ports the low numbers`,
    CPUReservation: 'only `0`, which a service without its own `CPUQuota=` gets',
    Check: "one of the unit's ports, or a command as for `ExecStart=`",
    Route: 'a host of the project',
    RouteRedirectFrom: 'hosts of the project',
    RouteAuth: ownSecret,
    Files: 'any source. Destinations lie below `/srv`, and cannot be nested',
    GenerateSecret: ownSecret,
  },
  'X-Files': { Tree: 'written by musterctl' },
};

export function sandboxOptionsPage(): string {
  const sections = [...confinementAllowList.keys()].map((section) => {
    const items = allowedValues(section).map(({ names, text }) => `- ${codeList(names)}: ${text}.`);
    return blocks(`## \`[${section}]\``, items.join('\n'));
  });
  return fillIntro('sandbox-options.md', { sections: blocks(...sections) });
}

/** Returns the options of a section that share a rule, with the values that the rule allows. */
export function allowedValues(section: string): { names: string[]; text: string }[] {
  const unused = new Map(Object.entries(descriptions[section] ?? {}));
  const byRule = Map.groupBy([...(confinementAllowList.get(section) ?? [])], ([, rule]) => rule);
  const groups = [...byRule].map(([rule, options]) => {
    const names = options.map(([name]) => name);
    const [first = ''] = names;
    const text = unused.get(first) ?? describe(rule);
    if (text === null) throw new Error(`sandbox-options-page.ts lacks [${section}] ${first}`);
    unused.delete(first);
    return { names, text };
  });
  const [stray] = unused.keys();
  if (stray !== undefined)
    throw new Error(
      `sandbox-options-page.ts describes [${section}] ${stray}, which begins no rule`,
    );
  return groups;
}

function describe({ allows }: Rule): string | null {
  if (allows === undefined) return null;
  if (allows === 'any') return 'any value';
  return 'most' in allows ? `${allows.least} to ${allows.most}` : codeList(allows);
}
