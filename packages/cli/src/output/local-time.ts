/** Formats ms since the epoch as `2026-12-18 14:05`, in the local time zone. */
export function localMinute(ms: number): string {
  const shifted = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return shifted.toISOString().slice(0, 16).replace('T', ' ');
}

export function localDay(ms: number): string {
  return localMinute(ms).slice(0, 10);
}
