/** A command on a page of the manual, with its output. */
export interface Recording {
  /** The text after `$ `. */
  readonly command: string;
  /** stdout and stderr, without the last line break. */
  readonly output: string;
  /** The heading above it. */
  readonly heading: string;
  /** The command does not end by itself: the test presses Ctrl-C, which a last line `^C` shows. */
  readonly isInterrupted: boolean;
}

const fence = /^```console\n([\s\S]*?)^```$/gm;
const interrupt = '^C';

/**
 * Returns the recordings of a page in order. They are in blocks of the language `console`: `$ ` and
 * a command, and then its output.
 */
export function readRecordings(page: string): Recording[] {
  return [...page.matchAll(fence)].flatMap((block) =>
    readBlock(block[1] ?? '', headingBefore(page, block.index)),
  );
}

/** Returns the page with other outputs. @param outputs - one for each recording, in order */
export function writeRecordings(page: string, outputs: readonly string[]): string {
  let next = 0;
  return page.replace(fence, (_, text: string) => {
    const lines = readBlock(text, '').flatMap(({ command }) => {
      const output = outputs[next] ?? '';
      next += 1;
      return [`$ ${command}`, ...(output === '' ? [] : [output])];
    });
    return `\`\`\`console\n${lines.join('\n')}\n\`\`\``;
  });
}

/**
 * Returns the outputs for a page that quotes commands from a session. If the session has a command
 * several times, the one whose old output is on the page counts.
 * @param outputs - the new outputs of the session, one for each of its recordings
 * @throws if the session does not have a command
 */
export function quoteOutputs(
  page: string,
  session: readonly Recording[],
  outputs: readonly string[],
): string[] {
  return readRecordings(page).map(({ command, output }) => {
    const quoted = session.findIndex((each) => each.command === command && each.output === output);
    const found = quoted >= 0 ? quoted : session.findIndex((each) => each.command === command);
    const text = outputs[found];
    if (text === undefined) throw new Error(`the session does not have this command: ${command}`);
    return text;
  });
}

function readBlock(text: string, heading: string): Recording[] {
  const parts = text.split(/^\$ /m).slice(1);
  return parts.map((part) => {
    const [command = '', ...lines] = part.replace(/\n$/, '').split('\n');
    const isInterrupted = lines.at(-1) === interrupt;
    return { command, output: lines.join('\n'), heading, isInterrupted };
  });
}

function headingBefore(page: string, at: number): string {
  return [...page.slice(0, at).matchAll(/^#+ (.*)$/gm)].at(-1)?.[1] ?? '';
}

/** Lines that are printed in any order, as the units reach their state. They are sorted. */
const unordered = /^(?:Unit \S+ (?:launched|loaded|inactive|restarted|updated)\b|Destroyed )/;

/** Values that differ in each run, such as times and process ids, and what a page shows instead. */
const varying: readonly (readonly [pattern: RegExp, shown: string])[] = [
  [/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g, 'YYYY-MM-DDThh:mm:ss.sssZ'],
  [/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}[+-]\d\d:\d\d/g, 'YYYY-MM-DDThh:mm:ss.sss+hh:mm'],
  // The journal lines of a failed run.
  [/^( {2}\S+)\[\d+\]: /gm, '$1[…]: '],
  // systemctl status: times, process ids and sizes.
  [/ since \w{3} \d{4}-\d\d-\d\d \d\d:\d\d:\d\d \w+; .*ago$/gm, ' since …'],
  [/^( *(?:Main PID|Process): )\d+/gm, '$1…'],
  [/^ *(?:Tasks|Memory|CPU|IO|IP): .*\n/gm, ''],
  [/([├└]─)\d+ /g, '$1… '],
  // journalctl
  [/^\w{3} \d\d \d\d:\d\d:\d\d (\S+ [^\s:[]+)\[\d+\]:/gm, '… $1[…]:'],
  // musterctl apply
  [/^ {2}Took: .*$/gm, '  Took: …'],
  // musterctl cluster
  // Two bundle replicas are enough, and the third may or may not have finished.
  [/The files are on [23] machines/g, 'The files are on … machines'],
  [/^Cluster \S+ at revision \d+$/gm, 'Cluster … at revision …'],
  [/^( *Leader: )\S+ \([0-9a-f]{32}\)$/gm, '$1…'],
  [/^( *"(?:revision|at|since)": )\d+/gm, '$1…'],
];

/** Returns an output as a page shows it. */
export function normalise(output: string): string {
  let text = output.replace(/\n$/, '');
  for (const [pattern, shown] of varying) text = text.replace(pattern, shown);
  return inOrder(text.split('\n')).join('\n');
}

function inOrder(lines: readonly string[]): string[] {
  const ordered: string[] = [];
  let run: string[] = [];
  for (const line of lines) {
    if (unordered.test(line)) run.push(line);
    else {
      ordered.push(...run.sort(), line);
      run = [];
    }
  }
  return [...ordered, ...run.sort()];
}

/** The pages below docs/ that quote commands from cli-session.md. */
export const quotingPages = [
  'guides/maintenance.md',
  'guides/monitoring.md',
  'guides/secrets.md',
  'guides/troubleshooting.md',
];
