import { Duplex } from 'node:stream';

/**
 * Removes etcd3's listener from a new stream. It would answer an error by dropping the connection,
 * with all its calls and watches.
 * @throws {Error} etcd3 does not listen in the way known here.
 */
export function takeOverErrors(stream: object): void {
  if (!(stream instanceof Duplex) || stream.listenerCount('error') !== 1)
    throw new Error('this version of etcd3 handles the errors of a stream in another way');
  stream.removeAllListeners('error');
}
