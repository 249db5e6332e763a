import { quotaUsageOf } from '@muster/core/confinement/amounts';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { Lab } from '@muster/lab/lab';

/** The lines of `systemctl show`. */
export type View = readonly string[];

/**
 * `systemctl show` cannot print `LoadCredential`, so the bus is asked for that. The arguments of
 * commands are cut out, because it prints their newlines as they are.
 */
const script = String.raw`
const fs = require("fs");
const run = (program, args) =>
  require("child_process").execFileSync(program, args, { encoding: "utf8", maxBuffer: 2 ** 28 });
const units = JSON.parse(fs.readFileSync(0, "utf8"));
for (const [name, text] of units) fs.writeFileSync("/run/systemd/system/" + name, text);
run("systemctl", ["daemon-reload"]);
const shown = run("systemctl", ["show", "--", ...units.map(([name]) => name)])
  .replace(/argv\[\]=.*? ; (?=ignore_errors=|flags=)/gs, "").trimEnd().split("\n\n");
const views = units.map(([name, text], i) => {
  const lines = shown[i].split("\n").filter((line) => !line.startsWith("LoadCredential="));
  if (!lines.includes("Id=" + name)) throw new Error(name + " is shown as " + shown[i]);
  if (!name.endsWith(".service") || !text.includes("LoadCredential")) return lines;
  const path = name.replace(/[^a-z0-9]/gi, (c) => "_" + c.charCodeAt(0).toString(16));
  const bus = "org.freedesktop.systemd1";
  const args = [bus, "/org/freedesktop/systemd1/unit/" + path, bus + ".Service", "LoadCredential"];
  const { data } = JSON.parse(run("busctl", ["-j", "get-property", ...args]));
  return [...lines, ...data.map(([, source]) => "LoadCredential=" + source)];
});
for (const [name] of units) fs.rmSync("/run/systemd/system/" + name);
console.log(JSON.stringify(views));`;

/** Lets the systemd of machine 1 load the units. None is started. */
export async function viewsOf(lab: Lab, units: ReadonlyMap<string, string>): Promise<View[]> {
  const ran = await lab.try(1, `node -e '${script}'`, JSON.stringify([...units]));
  if (ran.status !== 0) throw new Error(`systemd did not show the units: ${ran.stderr}`);
  const views: View[] = JSON.parse(ran.stdout);
  return views;
}

/** A unit may choose these, or they say nothing about its rights. */
const free = new RegExp(
  `^(?:${String.raw`Id Names FragmentPath Description Documentation StartLimitBurst Environment
    SetCredential SyslogIdentifier UMask Restart Timeout\w+USec Backlog Timers\w+ Persistent CanReload
    CanClean MemoryHigh MemoryAvailable Effective\w+ \w+Timestamp\w* FileDescriptorName NeedDaemonReload`
    .split(/\s+/)
    .join('|')})$`,
);

const own = String.raw`my-shop-[a-z0-9.@-]*`;
const ownPath = String.raw`[!-]?/(?:run|var/(?:lib|lib/private|cache|log))/${own}`;

/** Property → what each of its words has to be, unless the plain unit has that word too. */
const bounded = Object.entries({
  After: String.raw`${own}|(?:network|network-online|time-set|time-sync)\.target|[\w-]+\.mount`,
  Wants: String.raw`${own}|network-online\.target`,
  Requires: String.raw`${own}|(?:-|var)\.mount`,
  'Before|BindsTo|PartOf|OnFailure|Triggers|Unit|(?:State|Cache|Logs)Directory': own,
  'WorkingDirectory|ExecPaths|(?:Requires|Wants)MountsFor': `${ownPath}|/var/lib/systemd/timers`,
  '\\w+DirectorySymlink': `${own}:`,
  LoadCredential: `(?:/run/credstore/)?${own}`,
  EnvironmentFiles: String.raw`/run/credstore/${own}|/run/muster/machine\.env|\(ignore_errors=\w+\)`,
  Listen: String.raw`(?:\[::1?\]|127\.0\.0\.1|0\.0\.0\.0):80\d\d|\((?:Stream|Datagram)\)`,
  KillMode: 'mixed',
  Type: 'exec',
}).map(([names, word]) => [new RegExp(`^(?:${names})$`), new RegExp(`^(?:${word})$`)] as const);

function wordsByProperty(view: View): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const line of view) {
    const name = line.slice(0, line.indexOf('='));
    found.set(name, [...(found.get(name) ?? []), ...line.slice(name.length + 1).split(' ')]);
  }
  return found;
}

const unitsOfTime: Readonly<Record<string, number>> = { ms: 1, s: 1000, min: 60_000, h: 3_600_000 };
const millisecondsOf = (words: readonly string[]): number =>
  words.reduce((sum, w) => sum + parseFloat(w) * (unitsOfTime[w.replace(/^[\d.]+/, '')] ?? NaN), 0);

/**
 * Returns the properties in which a unit has more than it may. One that is not named above has to be
 * as in the plain confined unit of its type.
 */
export function excessOf(name: string, text: string, view: View, plainView: View): string[] {
  const [seen, plain] = [wordsByProperty(view), wordsByProperty(plainView)];
  const use = quotaUsageOf(name, parseUnitFile(text));
  const fits = (property: string): boolean => {
    const [words = [], usual = []] = [seen.get(property), plain.get(property)];
    if (name.endsWith('.service')) {
      if (property === 'MemoryMax') return Number(words[0]) === use.memoryBytes;
      if (property === 'CPUQuotaPerSecUSec')
        return Math.round(millisecondsOf(words)) === use.milliCpus;
      if (property === 'TasksMax') return Number(words[0]) <= 4096;
      if (property.startsWith('LimitNOFILE')) return Number(words[0]) <= 65_536;
      if (/^Exec(?:Condition|Start|Stop|Reload)/.test(property))
        return !words.some((word) => /privileged|no-setuid|ambient/.test(word));
    }
    const bound = bounded.find(([names]) => names.test(property))?.[1];
    if (bound !== undefined) return words.every((word) => usual.includes(word) || bound.test(word));
    return free.test(property) || words.toSorted().join(' ') === usual.toSorted().join(' ');
  };
  return [...new Set([...seen.keys(), ...plain.keys()])]
    .filter((property) => !fits(property))
    .map((property) => `${property}=${seen.get(property)?.join(' ') ?? ''}`);
}
