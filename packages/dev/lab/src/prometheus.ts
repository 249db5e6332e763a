import { get } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { get as getWithTls } from 'node:https';
import type { SecureContextOptions } from 'node:tls';

/** The samples of a `/metrics` page: `name{label="value"}` → value. */
export type Samples = ReadonlyMap<string, number>;

/** Fetches `/metrics` from a unix socket, or with `tls` from a URL. */
export function fetchMetrics(from: string, tls?: SecureContextOptions): Promise<Samples> {
  return new Promise((resolve, reject) => {
    const read = (answer: IncomingMessage): void => {
      let text = '';
      answer.setEncoding('utf8').on('data', (piece: string) => (text += piece));
      answer.on('end', () => resolve(parseMetrics(text))).on('error', reject);
    };
    const options = { path: '/metrics', agent: false };
    const request =
      tls === undefined
        ? get({ ...options, socketPath: from }, read)
        : getWithTls(from, { ...options, ...tls }, read);
    request.on('error', reject);
  });
}

function parseMetrics(text: string): Samples {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return new Map(
    lines.map((line) => {
      const end = line.lastIndexOf(' ');
      return [line.slice(0, end), Number(line.slice(end + 1))] as const;
    }),
  );
}

/** Returns the sum of a metric over all its samples, or over those whose labels contain a text. */
export function total(samples: Samples, name: string, label = ''): number {
  let sum = 0;
  for (const [key, value] of samples) {
    const isIt = key === name || key.startsWith(`${name}{`);
    if (isIt && key.includes(label)) sum += value;
  }
  return sum;
}
