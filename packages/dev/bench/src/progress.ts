/** When the run began, in ms since the epoch. scripts/bench counts its build as well. */
const began = Number(process.env['BENCH_BEGAN'] ?? Date.now() / 1000) * 1000;
const remindEveryMs = 20_000;

let reminder: NodeJS.Timeout | undefined;

/** Returns how long the run has taken so far, such as `7:05`. */
export function elapsed(): string {
  const total = Math.round((Date.now() - began) / 1000);
  return `${Math.floor(total / 60)}:${String(total % 60).padStart(2, '0')}`;
}

export function say(text: string): void {
  process.stderr.write(`[${elapsed()}] ${text}\n`);
}

/** Says what the benchmark does now, and repeats that until the next step begins. */
export function step(text: string): void {
  clearInterval(reminder);
  say(`… ${text}`);
  reminder = setInterval(() => say(`… still: ${text}`), remindEveryMs).unref();
}
