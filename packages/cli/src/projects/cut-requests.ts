import type { ApiClient } from '@muster/client';
import { nameList } from '../output/fold-names.ts';

const limitMs = 5_000;

/** Returns a warning if stopping any of these units cut off requests since an etcd revision. */
export async function cutRequestsWarning(
  client: Pick<ApiClient, 'events'>,
  units: ReadonlySet<string>,
  revision: number,
): Promise<string | null> {
  const cut = new Set<string>();
  const query = { after: String(revision), follow: false, types: ['requests-cut'] } as const;
  try {
    for await (const line of client.events(query, AbortSignal.timeout(limitMs)))
      if (line.type === 'event' && units.has(line.event.unit ?? '')) cut.add(line.event.unit ?? '');
  } catch {
    // The warning is optional, and an older musterd does not know this event type.
  }
  if (cut.size === 0) return null;
  return `warning: ${nameList([...cut])}: open requests were cut off by the stop; a longer DrainSec= counts from the next deploy on`;
}
