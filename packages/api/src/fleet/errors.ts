import {
  MusterError,
  StoreFullError,
  StoreUnavailableError,
  StoreUntrustedError,
} from '@muster/core/runtime/errors';
import { FleetError, httpStatusOfError } from '../http/errors.ts';

/** Renders an error in the format of fleet's API. */
export function fleetErrorBody(error: unknown): { error: { code: number; message: string } } {
  return { error: { code: httpStatusOfError(error).status, message: messageOf(error) } };
}

function messageOf(error: unknown): string {
  if (error instanceof StoreFullError) return error.message;
  if (error instanceof StoreUnavailableError || error instanceof StoreUntrustedError) {
    // Clients look for exactly this text.
    return 'fleet server unable to communicate with etcd';
  }
  if (error instanceof MusterError) return error.message;
  return 'something went wrong inside musterd; see its log';
}

/** The answer to a request whose body is no JSON, or has a field of the wrong type. */
export function undecodableBodyError(why: string): FleetError {
  return new FleetError(400, `unable to decode body: ${why}`);
}
