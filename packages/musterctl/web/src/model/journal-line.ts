export interface JournalLine {
  /** Null for a continuation line, and for journalctl's own remarks. */
  readonly time: number | null;
  /** The host, or in the log of a project the unit. It is empty if the line has no time. */
  readonly source: string;
  readonly text: string;
  /** Whether the unit wrote this line, rather than systemd or journalctl. */
  readonly isOwn: boolean;
}

/** Reads a line of `journalctl --output=short-unix`. */
export function parseJournalLine(line: string): JournalLine {
  const [, seconds, source = '', program, text = ''] =
    /^ *(\d+\.\d+) (\S+) (.*?)(?:\[\d+\])?: (.*)$/s.exec(line) ?? [];
  if (seconds === undefined)
    return { time: null, source, text: line.trim(), isOwn: !line.startsWith('-- ') };
  // "Failed at step" is logged as systemd's, but explains why the unit's program cannot start.
  const isOwn = program !== 'systemd' || text.includes('Failed at step');
  return { time: Number(seconds) * 1000, source, text, isOwn };
}
