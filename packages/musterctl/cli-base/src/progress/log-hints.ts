/** Errors of programs whose cause lies in how their unit runs, with the remedy for each. */
const knownErrors = [
  {
    pattern:
      /\bEROFS\b|read-only file system|SQLITE_(?:READONLY|CANTOPEN)|readonly database|unable to open (?:the )?database file|unable to open connection to local database/i,
    hint: [
      'hint: It seems to write to a read-only folder, such as that of Files=. /tmp is writable, but not kept.',
      '      For data, run one instance with StateDirectory=NAME, and write to /var/lib/NAME.',
    ],
  },
  {
    pattern: /JavaScript heap out of memory|JS heap out of memory/,
    hint: [
      'hint: The JavaScript heap was full. Unless the program leaks, raise its limit in megabytes with',
      '      Environment=NODE_OPTIONS=--max-old-space-size=2048, and keep any MemoryMax= above that.',
    ],
  },
];

/** Returns the lines of the hints for the log of a failed unit. */
export function hintsForLog(lines: readonly string[]): string[] {
  return knownErrors
    .filter(({ pattern }) => lines.some((line) => pattern.test(line)))
    .flatMap(({ hint }) => hint);
}
