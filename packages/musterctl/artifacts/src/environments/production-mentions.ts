import { withDefaultSuffix, templateOrName } from '@muster/core/unit-file/unit-name';
import type { Environment } from '@muster/project-files/environments/environment';
import {
  qualifiedName,
  renameManagedPaths,
} from '@muster/project-files/environments/rename-option';

/** A place in a text that leads to production. */
interface Mention {
  readonly index: number;
  /** The qualified name, as `--share` takes it. */
  readonly name: string;
  readonly problem: string;
  /** The text that a script or a command can have instead. */
  readonly remedy: string;
}

/** A name that follows the variable gets the prefix when the program runs. */
const unprefixed = String.raw`(?<!MUSTER_PREFIX\W{0,16})`;
const musterName = new RegExp(
  String.raw`(?<![\w$%-])(?=[a-z0-9-]{1,63}\.muster(?![\w-]))${unprefixed}[a-z0-9-]+\.muster`,
  'gi',
);
const command = /\b(systemctl|musterctl|fleetctl|docker|podman)["']?\s(?:\\\n|.){1,2000}/g;
const argument = new RegExp(String.raw`(?<![\w./$@-])${unprefixed}\w[\w.@-]*`, 'g');
const credentialFile = /\/run\/(credstore|credentials)\/([\w.@-]+)/g;
const port = /(?:((?:localhost|127\.0\.0\.1|\[::1\]):)|\.muster:|port["']?[ \t=:]+["']?)(\d+)/gi;

/** Formats the problem of a mention with its remedies, as one sentence. */
export function describeMention({ name, problem, remedy }: Omit<Mention, 'index'>): string {
  return `${problem}: ${remedy}, or say --share ${name}`;
}

/**
 * Finds the first mention of each of production's names that is not shared.
 * @param ports - the fixed ports of the whole environment, and of the units that have this text
 */
export function findProductionMentions(
  text: string,
  environment: Environment,
  ports: { readonly all: ReadonlySet<number>; readonly own: ReadonlySet<number> },
): Mention[] {
  const { prefix, shared, production } = environment;
  const found = new Map<string, Mention>();
  const add = (index: number, name: string, remedy: string, owner = 'production'): void => {
    if (shared.has(name) || found.has(name)) return;
    found.set(name, { index, name, problem: `${name} belongs to ${owner}`, remedy });
  };
  const addIfOwn = (index: number, name: string, better: string): void => {
    if (production.names.has(name)) add(index, name, `write ${better}`);
  };
  for (const { 0: written, index } of text.matchAll(musterName)) {
    const name = written.toLowerCase();
    const label = name.replace('.muster', '');
    const isOwn = ['.service', '@.service', '.socket'].some((end) =>
      production.names.has(label + end),
    );
    if (isOwn) add(index, name, `write \${MUSTER_PREFIX}${name}`);
    else if (label !== 'machine' && !label.startsWith(prefix))
      add(index, name, `name a service of the environment`, 'another project');
  }
  renameManagedPaths(text, (root, name, index) => {
    addIfOwn(index, qualifiedName(root, name), `${root}/\${MUSTER_PREFIX}${name}`);
    return name;
  });
  for (const { 1: folder, 2: name = '', index } of text.matchAll(credentialFile)) {
    const kind = folder === 'credstore' ? 'credential' : 'unit';
    addIfOwn(index, qualifiedName(kind, name), 'a path in $CREDENTIALS_DIRECTORY');
  }
  for (const { 0: line, 1: program = '', index } of text.matchAll(command)) {
    for (const [name] of line.slice(program.length).matchAll(argument)) {
      const candidates = program.endsWith('ctl')
        ? [templateOrName(withDefaultSuffix(name))]
        : (['container', 'volume', 'credential'] as const).map((kind) => qualifiedName(kind, name));
      for (const each of candidates)
        addIfOwn(
          index,
          each,
          name.replace(/^(?:systemd-)?/, (start) => `${start}\${MUSTER_PREFIX}`),
        );
    }
  }
  for (const { 1: loopback, 2: digits = '', index } of text.matchAll(port)) {
    // A host name only gives a machine's address, where production may have this port.
    const isOwn = (loopback === undefined ? ports.all : ports.own).has(Number(digits));
    if (!isOwn && production.ports.has(Number(digits)))
      add(index, qualifiedName('port', digits), "use the environment's own host name and port");
  }
  // A path with one part, such as /data, is too common in other meanings.
  for (const path of [...production.paths].filter((each) => each.lastIndexOf('/') > 0)) {
    const index = indexOfWord(text, path, /[\w.]/);
    if (index >= 0 && !isSharedPath(path, environment))
      add(index, path, otherPathRemedy(environment));
  }
  return [...found.values()];
}

/** Finds a name that is not part of a longer one. @param before - matches what would extend it */
export function indexOfWord(text: string, name: string, before: RegExp): number {
  for (let at = text.indexOf(name); at >= 0; at = text.indexOf(name, at + 1)) {
    const after = text.slice(at + name.length, at + name.length + 2);
    if (!before.test(text[at - 1] ?? '') && !/^(?:[\w-]|\.\w)/.test(after)) return at;
  }
  return -1;
}

export function otherPathRemedy({ name }: Environment): string {
  return `use StateDirectory= or RuntimeDirectory=, or a path with ${name} in it`;
}

export function isSharedPath(path: string, { shared }: Environment): boolean {
  return [...shared].some((top) => `${path}/`.startsWith(`${top.replace(/\/$/, '')}/`));
}
