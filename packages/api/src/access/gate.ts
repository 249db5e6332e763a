import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { serverApiUrls } from '@muster/control/common/cluster-access';
import type { ClusterAuthServices } from '@muster/control/common/cluster-access';
import { RequestError } from '@muster/control/common/errors';
import type { IdentityView } from '@muster/core/interfaces/access';
import type { Identity } from '@muster/core/model/access';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { projectName } from '@muster/protocol/schemas/project-schemas';
import type { Caller, ClientCertificate } from '../http/caller.ts';
import { ErrorWithHeaders } from '../http/errors.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { isMutatingRequest } from '../http/permission.ts';
import type { EndpointAccessRule } from '../http/permission.ts';
import { isHttpUpgrade } from '../http/upgrade.ts';
import { validateBody } from '../v1/check-body.ts';

interface Connection {
  readonly certificate: ClientCertificate;
  /** The response to the connection's latest request, if that request changes something. */
  readonly change: ServerResponse | null;
}

/**
 * Checks each request for the caller's role and for revocation, and closes the connections of
 * certificates that are revoked. Until etcd has been read once, no certificate is accepted,
 * except for operations with `worksWithoutStore`.
 */
export class AccessGate {
  readonly #access: ClusterAuthServices | null;
  readonly #clock: Clock;
  readonly #connections = new Map<Socket, Connection>();
  #unsubscribe: Unsubscribe | null = null;

  /** @param access - null if the cluster was set up by hand, and so has no revocations */
  constructor(access: ClusterAuthServices | null, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
    // Load the revocations now, in case etcd is down later. The first request reports a failure.
    access?.registry.follow().catch(() => undefined);
  }

  /** Returns the caller with the rights that it has for this request. @throws {RequestError} 403 */
  async identify(
    { req, res, caller }: HttpExchange,
    permission: EndpointAccessRule,
  ): Promise<Caller> {
    let known = caller;
    const access = this.#access;
    const { method = '', socket } = req;
    const { certificate } = caller;
    const isUnchecked =
      permission.answersRevoked === true ||
      (permission.isForRecovery === true && caller.role === 'server');
    const hasCertificate = caller.role !== null && certificate !== null && !isUnchecked;
    const view = hasCertificate ? await this.#holders(permission) : null;
    if (caller.role === null) res.setHeader('Connection', 'close');
    else if (access !== null && certificate !== null && view !== null) {
      this.#unsubscribe ??= view.onChange(() => this.#closeInvalid(view));
      const problem = this.#problemOf(certificate, view);
      const holder = problem === null ? await recordOfCertificate(certificate, view, access) : null;
      if (holder === null) {
        const message = `the certificate of ${caller.name} ${problem ?? 'is not known to the cluster'}; ask an admin for a new token`;
        throw new ErrorWithHeaders('forbidden', message, { Connection: 'close' });
      }
      const { project, logs } = holder;
      if (caller.role === 'deployer' && project !== undefined) known = { ...caller, project };
      if (caller.role === 'reader' && logs !== undefined) known = { ...caller, logs };
      // A run may last for days, so a revocation does not wait for its end.
      const isAwaited = isMutatingRequest(method, permission) && !isHttpUpgrade(req);
      this.#track(socket, { certificate, change: isAwaited ? res : null });
      res.setHeader('Muster-Servers', serverApiUrls(view.holders().values(), access).join(','));
    }
    const wanted = req.headers['muster-deployer'];
    if (wanted === undefined) return known;
    return asDeployer(known, validateBody(projectName, wanted, 'the header Muster-Deployer'));
  }

  close(): void {
    this.#unsubscribe?.();
  }

  /** Returns null if the cluster has no revocations, or if etcd is down and may be skipped. */
  async #holders({ worksWithoutStore }: EndpointAccessRule): Promise<IdentityView | null> {
    try {
      return (await this.#access?.registry.follow()) ?? null;
    } catch (error) {
      if (!(error instanceof StoreUnavailableError)) throw error;
      if (worksWithoutStore === true) return null;
      throw new StoreUnavailableError(
        `${error.message}; this musterd cannot check certificates until then, so run musterctl on the server itself`,
        { cause: error },
      );
    }
  }

  #problemOf(
    { name, generation, expiresAt }: ClientCertificate,
    view: IdentityView,
  ): string | null {
    if (view.isRevoked(name, generation)) return 'is revoked';
    // TLS checks the expiry only at the start of a session.
    return expiresAt < this.#clock.now() ? 'has expired' : null;
  }

  #track(socket: Socket, connection: Connection): void {
    if (socket.destroyed) return;
    if (!this.#connections.has(socket)) {
      socket.once('close', () => this.#connections.delete(socket));
    }
    this.#connections.set(socket, connection);
  }

  #closeInvalid(view: IdentityView): void {
    for (const [socket, { certificate, change }] of this.#connections) {
      if (this.#problemOf(certificate, view) === null) continue;
      // A fully received write still gets its response, because it may be this very revocation.
      if (change?.socket === socket && change.req.complete) {
        change.once('close', () => socket.destroySoon());
      } else socket.destroy();
      this.#connections.delete(socket);
    }
  }
}

/** Applies the header `Muster-Deployer`, which can only reduce the caller's rights. */
function asDeployer(caller: Caller, project: string): Caller {
  if (caller.role === 'admin' || caller.project === project)
    return { ...caller, role: 'deployer', project };
  const message = `only an admin can act as a deployer of ${project}, and ${caller.name} is none here`;
  throw new RequestError('forbidden', message);
}

/** Returns a certificate's record. One issued after a restored backup has none, and is refused. */
export async function recordOfCertificate(
  { name, generation }: ClientCertificate,
  view: IdentityView,
  { registry }: ClusterAuthServices,
): Promise<Identity | null> {
  const seen = view.holders().get(name);
  if (seen?.generation === generation) return seen;
  // The view may lag behind.
  const holder = await registry.holder(name);
  return holder?.generation === generation && holder.revoked === undefined ? holder : null;
}
