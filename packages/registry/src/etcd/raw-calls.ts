import type { Etcd3, ITxnRequest } from 'etcd3';
import { decodeTxnResponse } from './responses.ts';
import { encodeTxnRequest } from './txn-request.ts';
import type { Txn, TxnResult } from '../store/store.ts';

/** The part of grpc-js's `CallProperties` that is used here. */
interface Call {
  readonly argument?: unknown;
  readonly methodDefinition: { readonly path: string };
}

class EncodedTxn implements ITxnRequest {
  /** This unused field only satisfies etcd3's type, which needs at least one of its fields. */
  readonly success = [];
  readonly bytes: Uint8Array;

  constructor(txn: Txn) {
    this.bytes = encodeTxnRequest(txn);
  }
}

const rawResponse = { responseDeserialize: (bytes: Buffer) => bytes };
const rawTxn = { ...rawResponse, requestSerialize: ({ bytes }: EncodedTxn) => bytes };

/**
 * Passes transactions and watch responses through etcd3 as bytes. Its own conversion copies each
 * key three times. This is a `callInvocationTransformer` of grpc-js.
 */
export function withRawMessages(call: Call): Call {
  const { argument, methodDefinition } = call;
  const isWatch = methodDefinition.path === '/etcdserverpb.Watch/Watch';
  if (!isWatch && !(argument instanceof EncodedTxn)) return call;
  return {
    ...call,
    methodDefinition: { ...methodDefinition, ...(isWatch ? rawResponse : rawTxn) },
  };
}

/** Sends a transaction. The client must have been created with `withRawMessages`. */
export async function sendTxn(client: Etcd3, txn: Txn): Promise<TxnResult> {
  return decodeTxnResponse(rawResponseBytes(await client.kv.txn(new EncodedTxn(txn))));
}

/** Returns the bytes of a response, which etcd3's types wrongly describe as decoded. */
export function rawResponseBytes(response: unknown): Buffer {
  if (Buffer.isBuffer(response)) return response;
  throw new Error('this version of grpc-js ignores callInvocationTransformer');
}
