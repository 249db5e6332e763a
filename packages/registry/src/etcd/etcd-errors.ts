import {
  InvalidInputError,
  messageOf,
  StoreFullError,
  StoreUnavailableError,
} from '@muster/core/runtime/errors';
import type { MusterError } from '@muster/core/runtime/errors';
import { manualPage } from '@muster/core/runtime/manual';
import {
  EtcdError,
  EtcdLeaseInvalidError,
  GRPCDeadlineExceededError,
  GRPCGenericError,
  GRPCInvalidArgumentError,
} from 'etcd3';
import {
  ResponseTooLargeError,
  CompactedError,
  LeaseGoneError,
  MemberUnavailableError,
} from '../store/store.ts';

/** A call has failed in a way that a retry may fix. `cause` is the error of etcd3. */
export class TransportError extends Error {}

/**
 * Translates all errors of etcd3 and gRPC into errors of muster.
 * @param doing - completes the sentence "etcd at X did not …", for example `answer a transaction`
 */
export function translateEtcdError(error: unknown, endpoints: string, doing: string): MusterError {
  const cause = { cause: error };
  const text = messageOf(error)
    // gRPC appends this label even if no note follows.
    .replace(/ ?Resolution note:\s*$/, '')
    .replace('No connection established. Last error: Error: ', '');
  if (error instanceof EtcdLeaseInvalidError) {
    return new LeaseGoneError(`etcd at ${endpoints}: the lease does not exist any more`, cause);
  }
  if (text.includes('required revision has been compacted')) {
    return new CompactedError(`etcd at ${endpoints} no longer keeps that revision`, cause);
  }
  if (/request is too large|too many operations|duplicate key given/.test(text)) {
    return new InvalidInputError(`etcd at ${endpoints} refused a write: ${text}`, cause);
  }
  if (text.includes('database space exceeded')) {
    return new StoreFullError(
      `etcd at ${endpoints} is full and takes nothing but deletes; the servers of a cluster made by init free it, and otherwise: etcdctl compact, defrag, alarm disarm (see "etcd is full" in ${manualPage('docs/guides/troubleshooting.md', { withPath: true })})`,
      cause,
    );
  }
  if (isOfAuthentication(text)) {
    return new StoreUnavailableError(
      `etcd at ${endpoints} refuses this musterd: ${text}; it needs a client certificate (etcd.tls) of a user of etcd who may read and write there`,
      cause,
    );
  }
  if (error instanceof GRPCInvalidArgumentError) {
    return new InvalidInputError(`etcd at ${endpoints} refused a request: ${text}`, cause);
  }
  if (text.includes('larger than max')) {
    return new ResponseTooLargeError(
      `etcd at ${endpoints} sent a larger answer than musterd accepts`,
      cause,
    );
  }
  if (error instanceof TransportError && error.cause instanceof GRPCDeadlineExceededError) {
    return new MemberUnavailableError(`etcd at ${endpoints} did not ${doing} in time`);
  }
  const message = `etcd at ${endpoints} did not ${doing}: ${text}`;
  const isRefusal = error instanceof GRPCGenericError || error instanceof EtcdError;
  // A learner refuses almost everything, so another member is tried as after a timeout. A
  // `MemberUnavailableError` gets no `cause`, which would only repeat the message in the log.
  return isRefusal && !text.includes('not supported for learner')
    ? new StoreUnavailableError(message, cause)
    : new MemberUnavailableError(message);
}

/** Whether the error is about authentication, which etcd may report as an invalid argument. */
function isOfAuthentication(text: string): boolean {
  return /etcdserver: .*(user name|auth|permission denied)/.test(text);
}

/** Whether etcd's users or roles changed during the call. A retry then succeeds. */
export function isAuthRevisionOutdated(error: unknown): boolean {
  return error instanceof Error && error.message.includes('revision of auth store is old');
}

/** Searches the message, because gRPC does not pass on the socket's error code otherwise. */
export function isConnectionRefused(error: unknown): boolean {
  return error instanceof Error && error.message.includes('ECONNREFUSED');
}
