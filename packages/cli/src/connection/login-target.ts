import path from 'node:path';
import { createApiClient } from '@muster/client';
import type { ConnectionTarget } from '@muster/client';
import { certificateExpiryOf, isBetterCertificate, isRenewalDue, serverName } from '@muster/trust';
import { OperationError } from '../args/errors.ts';
import { fileProblem } from '../args/file-problem.ts';
import type { Terminal } from '../output/terminal.ts';
import { writeFileAtomically, writeUrlFile } from './logins.ts';
import type { Login } from './logins.ts';

const renewalMs = 3000;
const remedy = 'if the cluster has a new address, run "musterctl login ADDRESS"';

/**
 * Returns the connection target for a login. After the first response, the stored server list is
 * updated and the certificate is renewed if it is due. Neither can fail the command.
 * @param endpoint - replaces the servers of the login
 */
export function apiTargetOfLogin(
  login: Login,
  terminal: Terminal,
  endpoint?: string,
): ConnectionTarget {
  const { directory, tls } = login;
  assertLoginNotExpired(login);
  const target = {
    endpoint: endpoint ?? [...login.addresses, ...login.servers].join(','),
    tls: { ...tls, servername: serverName },
    ...(endpoint === undefined && { remedy }),
  };
  let isDone = false;
  const onServers = (urls: readonly string[]): void => {
    if (isDone) return;
    isDone = true;
    saveServers(login, urls);
    if (!isRenewalDue(tls.cert, Date.now())) return;
    createApiClient({ ...target, timeoutMs: renewalMs })
      .renewCertificate()
      .then(({ cert }) => {
        const isBetter = isBetterCertificate(cert, tls.cert, Date.now());
        return isBetter ? writeFileAtomically(path.join(directory, 'cert.pem'), cert) : undefined;
      })
      .catch((error: unknown) => {
        terminal.printError(`warning: the certificate was not renewed: ${fileProblem(error).text}`);
      });
  };
  return { ...target, onServers };
}

/** @throws {OperationError} */
export function assertLoginNotExpired({ directory, tls }: Login): void {
  if (certificateExpiryOf(tls.cert) >= Date.now()) return;
  throw new OperationError(
    `the certificate in ${directory} has expired: log in again with a new token`,
  );
}

function saveServers({ directory, servers }: Login, urls: readonly string[]): void {
  try {
    if (urls.join() !== servers.join()) writeUrlFile(path.join(directory, 'servers'), urls);
  } catch {
    // Ignore write errors: the directory may be read-only, and the old server list still works.
  }
}
