/** Says how long ago a time is, in its largest unit: `9m`. Both are in ms since the epoch. */
export function ageText(at: number | null, now: number): string {
  if (at === null) return '-';
  const seconds = Math.max(0, Math.floor((now - at) / 1000));
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 86_400 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86_400)}d`;
}
