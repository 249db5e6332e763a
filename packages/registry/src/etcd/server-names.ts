import { isIP } from 'node:net';
import type { Etcd3 } from 'etcd3';

/** The part of a new connection of grpc-js that is changed here. */
interface Connector {
  readonly connectionOptions: { servername?: string };
}

interface Credentials {
  _createSecureConnector: (...args: unknown[]) => Connector;
}

/**
 * Lets a client connect to `https://` and an IP address. grpc-js uses the address as TLS server
 * name, which RFC 6066 forbids and Node refuses. Without a server name, Node verifies the certificate
 * against the address that it connects to, which is the same.
 * @throws {Error} The internals of etcd3 or grpc-js differ from those known here.
 */
export function disableSniForIps(client: Etcd3): void {
  // Neither library has an option for this, so a private method is replaced.
  const credentials = credentialsOf(client);
  const create = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...args) => {
    const connector = create(...args);
    const { connectionOptions } = connector;
    if (isIP(connectionOptions.servername ?? '') !== 0) delete connectionOptions.servername;
    return connector;
  };
}

/** All members of a client share the same credentials object. */
function credentialsOf(client: Etcd3): Credentials {
  const credentials: Credentials | undefined = Object(client).pool?.hosts?.[0]?.channelCredentials;
  if (typeof credentials?._createSecureConnector === 'function') return credentials;
  throw new Error('this version of etcd3 keeps its TLS credentials in another place');
}
