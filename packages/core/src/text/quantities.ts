/** An absolute amount of a resource, or a share of what the machine has. */
export type ResourceAmount =
  | { readonly type: 'count'; readonly count: number }
  /** A share of the machine's total, in ten-thousandths. */
  | { readonly type: 'share'; readonly permyriad: number };

/** The suffixes for powers of 1024, as for MemoryMax= in systemd.resource-control(5). */
const suffixes = ['B', 'K', 'M', 'G', 'T', 'P', 'E'] as const;

/** Parses bytes in systemd's notation: `1048576`, `512M`, `1.5G`, `1G 512M`. Null if invalid. */
export function parseBytes(text: string): number | null {
  const part = /\s*(\d+(?:\.\d+)?)\s*([BKMGTPE]?)\s*/y;
  let total = 0;
  let power = Infinity;
  do {
    const [, amount = '', suffix = ''] = part.exec(text) ?? [];
    const next = suffix === '' ? 0 : suffixes.findIndex((known) => known === suffix);
    if (amount === '' || next >= power) return null;
    power = next;
    total += Number(amount) * 1024 ** power;
  } while (part.lastIndex < text.length);
  return total <= Number.MAX_SAFE_INTEGER ? Math.floor(total) : null;
}

/**
 * Respells a size such as `20GB`, `20g` or `20 GiB` in systemd's notation, as `20G`. All of them mean
 * powers of 1024, as in Docker. Any other text, and one in that notation, is returned as it is.
 */
export function canonicalSize(text: string): string {
  const [, amount, suffix] = /^(\d+(?:\.\d+)?)\s*([kmgt])i?b?$/i.exec(text) ?? [];
  if (suffix === undefined || parseBytes(text) !== null) return text;
  return `${amount}${suffix.toUpperCase()}`;
}

/** Formats bytes with at most one decimal: `1.5G`. */
export function formatBytes(bytes: number, round: 'up' | 'down' | 'nearest' = 'nearest'): string {
  const rounded = { up: Math.ceil, down: Math.floor, nearest: Math.round }[round];
  let power = 0;
  while (power < suffixes.length - 1 && bytes >= 1024 ** (power + 1)) power += 1;
  const tenths = rounded((bytes / 1024 ** power) * 10);
  // 1023.96K rounds to 1024K, which is 1M.
  if (tenths >= 10_240 && power < suffixes.length - 1) return `1${suffixes[power + 1]}`;
  return `${tenths / 10}${power === 0 ? '' : suffixes[power]}`;
}

/**
 * Parses `12%`, `12.55%`, `125.5‰` and `1255‱` into ten-thousandths. The result can be more than
 * the whole. Null if invalid.
 */
export function parsePermyriad(text: string): number | null {
  const [, whole = '', decimals = '', sign = ''] =
    /^(\d{1,9})(?:\.(\d{1,2}))?([%‰‱])$/.exec(text) ?? [];
  const places = ['‱', '‰', '%'].indexOf(sign);
  if (whole === '' || decimals.length > places) return null;
  return Number(whole) * 10 ** places + Number(decimals.padEnd(places, '0'));
}

/** Parses bytes, or a percentage up to 100. Null if invalid. */
export function parseByteAmount(text: string): ResourceAmount | null {
  const permyriad = parsePermyriad(text);
  if (permyriad !== null) return permyriad <= 10_000 ? { type: 'share', permyriad } : null;
  const count = parseBytes(text);
  return count === null ? null : { type: 'count', count };
}

/** Parses a whole number, or a percentage up to 100. Null if invalid. */
export function parseCountAmount(text: string): ResourceAmount | null {
  return /[%‰‱]$|^\d{1,15}$/.test(text) ? parseByteAmount(text) : null;
}

/** Parses a number of CPUs, `0.5` or `50%`, into thousandths of a CPU. Null if invalid. */
export function parseMilliCpus(text: string): number | null {
  const permyriad = parsePermyriad(text);
  if (permyriad !== null) return Math.ceil(permyriad / 10);
  return /^\d{1,7}(?:\.\d{1,3})?$/.test(text) ? Math.round(Number(text) * 1000) : null;
}

/** Parses a list of CPU numbers like `0-3 6,8`. Sorted, without duplicates. Null if invalid. */
export function parseCpuNumbers(text: string): readonly number[] | null {
  const numbers = new Set<number>();
  for (const word of text.split(/[\s,]+/).filter((each) => each !== '')) {
    const [, first = '', last = first] = /^(\d{1,4})(?:-(\d{1,4}))?$/.exec(word) ?? [];
    if (first === '' || Number(last) < Number(first) || Number(last) > maxCpu) return null;
    for (let cpu = Number(first); cpu <= Number(last); cpu += 1) numbers.add(cpu);
  }
  return [...numbers].sort((a, b) => a - b);
}

/** The highest CPU number, since Linux supports at most 8192 CPUs. */
const maxCpu = 8_191;

/** Returns `1 unit` or `2 units`. */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
