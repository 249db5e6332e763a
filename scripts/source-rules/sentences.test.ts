import { productSources } from './sources.ts';

/** A file, as PACKAGE/PATH without `src` → how many of its lines may parse text, and why. */
type Exceptions = Readonly<Record<string, readonly [lines: number, why: string]>>;

/** The text is not one of muster's sentences, and no code comes with it. */
const otherTexts: Exceptions = {
  'core/runtime/file-problem.ts': [1, "Node's errors"],
  'daemon/disk-usage.ts': [1, "du's errors, which share one exit status"],
  'cli/commands/units/status.ts': [1, "systemctl's output"],
  'cli/program.ts': [4, "commander's errors, which its output hook gets without the code"],
  'cli-base/progress/invocation-log.ts': [2, 'the output of Node.js after a crash'],
  'cli-base/progress/log-hints.ts': [2, "the errors of users' programs"],
  'builds/build-messages.ts': [1, 'the output of Node.js after a crash'],
  'new-project/detect-stack.ts': [1, "an application's start command"],
  'new-project/frameworks.ts': [4, "an application's start command"],
  'new-project/read-nextjs.ts': [2, "an application's start command"],
  'new-project/start-command.ts': [1, "an application's start command"],
  'cli-base/connection/ssh-stream.ts': [
    4,
    'the error output of ssh and of the command that it runs',
  ],
  'project-files/directory/read-text.ts': [1, 'a pointer file of Git LFS'],
  'setup/host-steps.ts': [1, 'a command line of ufw'],
  'setup/ufw.ts': [1, 'a command line of ufw'],
  'deploy/sync/git.ts': [6, "git's errors"],
  'ingress/haproxy/commands.ts': [1, "HAProxy's answer to `show acl`"],
  'ingress/haproxy/config-file.ts': [1, 'a line for HAProxy, which only looks like a pattern'],
  'ingress/haproxy/tables.ts': [1, 'a line for HAProxy, which only looks like a pattern'],
  'core/unit-file/systemd-findings.ts': [6, "systemd-analyze's output"],
  'host/config/config-sources.ts': [2, "the YAML parser's errors"],
  'host/machine/haproxy.ts': [1, 'the output of `haproxy -v`'],
  'network/firewall/ufw-rules.ts': [6, 'the rules that nft lists'],
  'provision/names/write-names.ts': [1, "Node's errors"],
  'ingress/proxy/haproxy-check.ts': [2, "HAProxy's errors"],
  'ingress/proxy/local-haproxy.ts': [
    1,
    "the last line of HAProxy's file, which is a stored format",
  ],
  'servers/members/member-changes.ts': [2, "etcd's errors"],
  'membership/setup/services.ts': [1, "systemctl's errors"],
  'registry/etcd/etcd-errors.ts': [10, 'errors of etcd and gRPC'],
  'registry/etcd/member-store.ts': [1, "etcd's errors"],
  'registry/members/etcd-users.ts': [6, "etcd's errors"],
  'registry/store/store.ts': [1, "etcd's errors"],
  'membership/restore/private-etcd.ts': [1, "etcd's output after a crash"],
  'systemd/files/unit-files.ts': [1, 'the first line of a unit file, which is a stored format'],
  'systemd/manager/journal.ts': [4, "journalctl's errors"],
  'systemd/podman/adapt-service.ts': [1, 'a command that Quadlet has generated'],
  'systemd/podman/describe-images.ts': [1, "podman's errors"],
  'systemd/podman/image-pulls.ts': [3, "podman's errors"],
  'systemd/dbus/bus-errors.ts': [1, "systemd's errors"],
  'web/live/journal.ts': [1, 'the output of Node.js after a crash'],
  'web/model/journal-line.ts': [1, "systemd's lines in the journal"],
};

/** These know no wording, work with the text of any version, and only arrange what is shown. */
const forDisplay: Exceptions = {
  'data/operations/step-runner.ts': [1, "indents the lines of a step's error output"],
  'cli-base/output/line-of-message.ts': [
    3,
    "finds the line of a message by the file's own option names",
  ],
  'control/problems/unit-problems.ts': [1, 'shows problems as one if only their units differ'],
  'core/text/group-reasons.ts': [1, 'shows texts as one if only their numbers differ'],
  'updates/apt/apt-errors.ts': [3, 'shortens the logs of apt and dpkg, which have no codes'],
  'telemetry/log.ts': [1, 'does not log a cause that the message quotes'],
  'web/parts/text.tsx': [1, 'sets a quoted command as code'],
};

const names = 'reason why problem failure refusal message note warning hint phrase sentence summary'
  .split(' ')
  .flatMap((name) => [`\\b${name}`, name.replace(/^./, (first) => first.toUpperCase())])
  .join('|');
/** The end of an expression whose name says that it is a text for people. */
const prose = String.raw`(?:${names}|(?:event|error|${names})\)?\.text|(?:String|messageOf)\((?:err|error|cause)\))(?: \?\? '')?`;
const methods =
  'startsWith|endsWith|includes|indexOf|lastIndexOf|split|replace|replaceAll|match|matchAll|search';
/** A part of a sentence: two words, a word between spaces, or a word and a space at the end. */
const words = String.raw`(?:[a-z] [a-z]| [a-z]{3,}[ $]|[a-z]{3}:? (?=['\x60/]))`;
const quoted = String.raw`(?:'[^'\n]*${words}[^'\n]*'|\x60[^\x60\n]*${words}[^\x60\n]*\x60)`;

const kinds = [
  // A text for people is taken apart or searched.
  String.raw`${prose}\)?\s*\??\.(?:${methods})\(`,
  String.raw`\.(?:test|exec)\([\w.?]*?${prose}\)`,
  // Any text is searched for words, or compared with them.
  String.raw`\.(?:${methods})\(\s*${quoted}`,
  String.raw`(?:[!=]==|\bcase)\s+${quoted}`,
  // A regular expression has words in it.
  String.raw`(?<=(?:[(=,[!:>]|\breturn)\s*)/(?![/*\s>])[^/\n]*?${words}[^/\n]*/(?!>)`,
].map((kind) => new RegExp(kind, 'g'));

/** Returns the lines of a source that parse text for people. */
function parsingLines(source: string): string[] {
  const code = source.replace(/^\s*(?:\/\/|\/\*|\*).*$/gm, '');
  const starts = kinds.flatMap((kind) =>
    [...code.matchAll(kind)].map(({ index }) => code.lastIndexOf('\n', index) + 1),
  );
  return [...new Set(starts)].map((at) => code.slice(at).split('\n', 1).join().trim());
}

test('no product code parses text that is meant for people', () => {
  const allowed = { ...otherTexts, ...forDisplay };
  const found = productSources
    .filter(({ name }) => !name.includes('/fake/'))
    .map(({ name, text }) => ({ file: name, lines: parsingLines(text) }))
    .filter(({ lines }) => lines.length > 0);
  expect(found.filter(({ file, lines }) => lines.length > (allowed[file]?.[0] ?? 0))).toEqual([]);
  const needless = Object.keys(allowed).filter((name) => !found.some(({ file }) => file === name));
  expect(needless).toEqual([]);
});

test.each([
  'problem.startsWith(`${name} is not set: `)',
  "/^(\\S+) is not set: /.exec(problem ?? '')?.[1]",
  'task.problem?.startsWith(late) !== true',
  'problem?.endsWith(why) === true',
  "each.reason.replace(remainingAmount, '')",
  'const remainingAmount = /\\S+ of \\S+ left$/;',
  'reason.split(/[\\s,;]+/).find((word) => dropped.has(word))',
  "reason?.includes('its data are')",
  'isBeingPlaced.test(reason)',
  'pattern.test(state.failure)',
  "reason !== 'it was shut down'",
  "case 'it is global':",
  'error.message.includes(\'unknown key "stop"\')',
  'String(error).includes(word)',
  "line.startsWith('systemd refuses ')",
  "cell.replace(/^rebalance: /, '')",
  'lines.some((line) => /…| and \\d+ more/.test(line))',
  "event.text\n  .replace(prefix, '')",
  "(rebootRefusal ?? '').indexOf(name)",
])('this is found: %s', (source) => {
  expect(parsingLines(source)).toHaveLength(1);
});

test.each([
  "name.endsWith('.service')",
  "details.code === 'credential-not-set'",
  'before.problem !== after.problem',
  'reasons.includes(null)',
  "// reason.includes('its data are')",
])('this is not found: %s', (source) => {
  expect(parsingLines(source)).toEqual([]);
});
