import type { ApiClientOptions, Target } from '@muster/client';
import { fingerprintOf } from '@muster/trust';
import { UsageError } from '../args/errors.ts';
import type { Context } from './context.ts';
import { chooseEndpoint, machineSocket, readTls } from './endpoint-option.ts';
import type { EndpointOptions } from './endpoint-option.ts';
import { loginTarget } from './login-target.ts';
import { readLogin, selectedCluster } from './logins.ts';

/**
 * Takes the first of: --endpoint, --cluster, MUSTER_ENDPOINT, this machine's socket if the user may
 * use it, the selected cluster, the user's own musterd.
 * @param options - with --cluster, `endpoint` is only what the command line says
 */
export function chooseTarget(
  options: EndpointOptions,
  context: Pick<Context, 'environment' | 'programName' | 'terminal'>,
): Target & Pick<ApiClientOptions, 'fallback'> {
  const { environment, programName, terminal } = context;
  const { cluster, endpoint, tunnel } = options;
  if (cluster !== undefined) {
    if (tunnel === undefined)
      return loginTarget(readLogin(cluster, environment), terminal, endpoint);
    throw new UsageError('--cluster and --tunnel are two ways to a cluster: use one of them');
  }
  const tls = readTls(options);
  const direct = { endpoint: chooseEndpoint(options, context), ...(tls === null ? {} : { tls }) };
  if (tunnel !== undefined || programName === 'fleetctl') return direct;
  if (endpoint === undefined && machineSocket() === null) {
    const selected = selectedCluster(environment);
    if (selected !== null) return loginTarget(readLogin(selected, environment), terminal);
  }
  const fallback = (fingerprint: string): Target | null => {
    const selected = selectedCluster(environment);
    if (selected === null) return null;
    const login = readLogin(selected, environment);
    return fingerprintOf(login.tls.ca) === fingerprint ? loginTarget(login, terminal) : null;
  };
  return { ...direct, fallback };
}
