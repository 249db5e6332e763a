export interface JournalLine {
  /** null for a line that continues an entry, and for remarks of journalctl. */
  readonly time: number | null;
  readonly text: string;
  /** false: systemd or journalctl has written it. */
  readonly isOwn: boolean;
}

/** Reads a line of `journalctl --output=short-unix`. */
export function parseJournalLine(line: string): JournalLine {
  const [, seconds, program, text = ''] =
    /^ *(\d+\.\d+) \S+ (.*?)(?:\[\d+\])?: (.*)$/s.exec(line) ?? [];
  if (seconds === undefined)
    return { time: null, text: line.trim(), isOwn: !line.startsWith('-- ') };
  // Before it runs a program, systemd reports under its own name why it cannot.
  const isOwn = program !== 'systemd' || text.includes('Failed at step');
  return { time: Number(seconds) * 1000, text, isOwn };
}
