/* This file formats names, numbers, times and untrusted text for the page. */

export const maxTextLength = 2000;

// oxlint-disable-next-line no-control-regex -- These are the escape codes of terminals.
const escapeCodes = /\u001b\[[0-?]*[ -/]*[@-~]/g;
const invisible = /(?![\t\n])[\p{Cc}\p{Bidi_Control}]/gu;

/** Shortens a text, and replaces characters that would hide or reorder others. */
export function sanitizeText(text: string, limit = maxTextLength): string {
  const cut = text.length > limit ? `${text.slice(0, limit)}…` : text;
  return cut.replace(escapeCodes, '').replace(invisible, '\ufffd');
}

export function shortUnitName(unit: string): string {
  return unit.replace(/\.service$/, '');
}

export function isTemplate(unit: string): boolean {
  return /^[^@]+@\.[a-z]+$/.test(unit);
}

const numbers = new Intl.NumberFormat('en', { maximumFractionDigits: 2 });
const collator = new Intl.Collator('en', { numeric: true });

/** Sorts `web@2` before `web@10`. */
export const naturalOrder = (a: string, b: string): number => collator.compare(a, b);

export const formatNumber = (value: number): string => numbers.format(value);

export function pluralize(value: number, one: string, many = `${one}s`): string {
  return `${formatNumber(value)} ${value === 1 ? one : many}`;
}

/** Joins the non-empty parts with `·`. Lines do not break before a dot or after a count. */
export function joinWithDots(...parts: readonly (string | false | null | undefined)[]): string {
  return parts
    .filter(Boolean)
    .join('\u00a0· ')
    .replace(/(· [\d,]+) /g, '$1\u00a0');
}

export function formatBytes(value: number): string {
  const mebibytes = Math.round(value / 2 ** 20);
  return mebibytes < 1024
    ? `${mebibytes} MiB`
    : `${formatNumber(Math.round(mebibytes / 102.4) / 10)} GiB`;
}

export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172_800
    ? `${Math.floor(seconds / 3600)} h`
    : `${Math.floor(seconds / 86_400)} days`;
}

export const formatAgo = (time: number): string => `${formatDuration(Date.now() - time)} ago`;

/** Returns `HH:MM:SS` in the local time zone. */
export function formatTimeOfDay(time: number): string {
  return new Date(time).toTimeString().slice(0, 8);
}

export function splitSearchWords(query: string): string[] {
  return query.toLowerCase().split(/\s+/).filter(Boolean);
}

export function containsAllWords(text: string, words: readonly string[]): boolean {
  const lower = text.toLowerCase();
  return words.every((word) => lower.includes(word));
}
