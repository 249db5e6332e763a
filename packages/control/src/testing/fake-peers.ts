import { Readable } from 'node:stream';
import type { ApiClient } from '@muster/client/client';
import type { Peers } from '../common/peers.ts';

type Call = Parameters<ApiClient['rawGet']>[0] & { readonly machine: string };

/** Returns peers that answer each raw GET request with the result of `respond`. */
export function fakePeers(
  respond: (call: Call) => Promise<{ status: number; text: string }>,
): Peers {
  return async (machine) => {
    const rawGet = async (call: Omit<Call, 'machine'>): Promise<unknown> => {
      const { status, text } = await respond({ ...call, machine });
      return Object.assign(Readable.from([Buffer.from(text)]), { statusCode: status, headers: {} });
    };
    return { rawGet } as ApiClient;
  };
}
