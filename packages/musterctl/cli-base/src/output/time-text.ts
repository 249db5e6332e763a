/**
 * Formats the age of a timestamp in its largest unit, such as `9m`. Times are ms since the epoch.
 */
export function ageText(at: number | null, now: number): string {
  if (at === null) return '-';
  const seconds = Math.max(0, Math.floor((now - at) / 1000));
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 86_400 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

/** Formats ms since the epoch as `2026-12-18 14:05`, in the local time zone. */
export function formatLocalDateTime(ms: number): string {
  return formatLocalIso(ms).slice(0, 16).replace('T', ' ');
}

export function formatLocalDate(ms: number): string {
  return formatLocalDateTime(ms).slice(0, 10);
}

/** Formats ms since the epoch as `2026-12-18T14:05:09.123+01:00`, in the local time zone. */
export function formatLocalIso(ms: number): string {
  // Unlike Date, Temporal takes a POSIX value of TZ, such as `JST-9`, for UTC.
  const aheadMs = -new Date(ms).getTimezoneOffset() * 60_000;
  const offset = new Date(Math.abs(aheadMs)).toISOString().slice(11, 16);
  return `${new Date(ms + aheadMs).toISOString().slice(0, -1)}${aheadMs < 0 ? '-' : '+'}${offset}`;
}
