import { serversOnlyMessage } from '@muster/control/common/cluster-access';
import type { AccessRole, MachineRole } from '@muster/core/model/access';
import type { Caller } from './caller.ts';

/** Where a request names its project. `access/deployer-scopes.ts` has the check for each scope. */
export type ProjectNameSource =
  | 'project'
  | 'revision'
  | 'journal'
  | 'unit'
  | 'copy'
  | 'run'
  | 'unit-states'
  | 'unit-names'
  | 'credential'
  | 'tree'
  | 'caller';

/** Says who may call an operation, and under which conditions. */
export interface EndpointAccessRule {
  /** The roles that may call it besides admins. `anybody` needs no certificate. */
  readonly roles?: readonly AccessRole[] | 'anybody';
  /** Allows deployers within their project. If absent, deployers are treated like readers. */
  readonly deployers?: ProjectNameSource;
  /** Allows readers with `logs`. The handler has to keep them to the units that this covers. */
  readonly allowsLogReaders?: true;
  /** Only machines may call the operation, not even admins, and only servers serve it. */
  readonly isForMachines?: true;
  /** The handler checks for revocation, so that a revoked caller gets an answer too. */
  readonly answersRevoked?: true;
  /** Until etcd has been read once, a certificate is accepted without the revocation check. */
  readonly worksWithoutStore?: true;
  /**
   * Any machine serves the operation to any server's certificate, even without etcd or when the
   * cluster refuses that machine. The handler itself has to check for revocation.
   */
  readonly isForRecovery?: true;
  /** The operation changes only the machine that serves it, so workers allow it too. */
  readonly worksOnWorkers?: true;
  /** The operation changes nothing, but reveals secrets, and so appears in the audit log. */
  readonly isAudited?: true;
  /** The operation changes nothing, although its method is not GET. */
  readonly isReadOnly?: true;
  /** The operation starts, stops or moves units, so the hold after a restore refuses it. */
  readonly changesUnits?: true;
}

export function isMutatingRequest(method: string, { isReadOnly }: EndpointAccessRule): boolean {
  return method !== 'GET' && method !== 'HEAD' && isReadOnly !== true;
}

export function allowsDeployers({ roles = [], deployers }: EndpointAccessRule): boolean {
  return deployers !== undefined || roles.includes('reader');
}

/** Returns why a request is forbidden, or null if it is allowed. */
export function whyForbidden(
  { name, role, certificate, logs }: Caller,
  { method, permission }: { readonly method: string; readonly permission: EndpointAccessRule },
  machineRole: MachineRole | null,
): string | null {
  const { roles = [] } = permission;
  const isWorker = machineRole === 'worker';
  if (permission.isForRecovery === true && role === 'server') return null;
  if (permission.isForMachines === true) {
    if (role === 'worker' || role === 'server') return isWorker ? serversOnlyMessage : null;
    return 'only machines get this, with their own certificate; it is shown to nobody else';
  }
  const isNamed =
    role === 'deployer' ? allowsDeployers(permission) : role !== null && roles.includes(role);
  const readsLogs = permission.allowsLogReaders === true && logs !== undefined;
  if (roles === 'anybody' || role === 'admin' || isNamed || readsLogs) {
    if (permission.worksOnWorkers === true) return null;
    return isWorker && isMutatingRequest(method, permission) ? serversOnlyMessage : null;
  }
  if (role === null) {
    return 'this needs a valid certificate of this cluster; "musterctl login" gets one with a token';
  }
  if (role === 'deployer') return `${name} acts as a deployer, and this needs an admin`;
  if (certificate !== null && role === 'reader' && permission.allowsLogReaders === true)
    return `${name} is a reader, and this needs an admin's certificate, or a reader's token with --logs`;
  if (certificate !== null) return `${name} is a ${role}, and this needs an admin's certificate`;
  if (isWorker) return serversOnlyMessage;
  return 'this socket is for readers, and this needs an admin: be root, or in the group muster';
}
