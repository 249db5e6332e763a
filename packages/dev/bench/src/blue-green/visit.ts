import { monotonicMs } from '@muster/lab/fixtures/name-clients';

export const siteHost = 'site.test';

/** The result of one request or page load. The clients print each one as a line of JSON. */
export interface Visit {
  readonly kind: 'page' | 'open-tab' | 'use-tab' | 'request' | 'upload';
  /** Both times are ms of the monotonic clock. */
  readonly from: number;
  readonly to: number;
  /** The version that answered, or the size of an upload. Null if the visit failed. */
  readonly answer: string | null;
  readonly error: string | null;
}

export async function printVisit(kind: Visit['kind'], work: () => Promise<string>): Promise<void> {
  const from = monotonicMs();
  const result = await work().then(
    (answer) => ({ answer, error: null }),
    (error: unknown) => ({ answer: null, error: String(error).split('\n')[0] ?? '' }),
  );
  const visit: Visit = { kind, from, to: monotonicMs(), ...result };
  process.stdout.write(`${JSON.stringify(visit)}\n`);
}
