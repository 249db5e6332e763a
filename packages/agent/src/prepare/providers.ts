import type { Clock, ContainerRuntime } from '@muster/core';
import type { CredentialController } from '../credentials/credential-controller.ts';
import { confinementProvider } from './confinement.ts';
import type { HostConflictCheck } from './confinement.ts';
import { credentialProvider } from './credentials.ts';
import { fileProvider } from './files.ts';
import { imageProvider } from './images.ts';
import type { UnitFilesOptions } from './placed-unit.ts';
import type { Provider } from './provider.ts';
import { proxyProvider } from './proxy.ts';
import type { LocalProxy, ProxyOptions } from './proxy.ts';
import { timerStampProvider } from './stamps.ts';
import type { TimerStampOptions } from './stamps.ts';

export interface ProviderOptions extends UnitFilesOptions {
  readonly clock: Clock;
  /** Checks a confined unit against the host. Without it, only the unit's text is checked. */
  readonly hostClash?: HostConflictCheck | undefined;
  /** Required if the agent can be assigned units from Quadlet files. */
  readonly containers?: ContainerRuntime | undefined;
  /** Without this, finding credentials is left to systemd. */
  readonly credentials?: CredentialController | undefined;
  /** Required if the agent can be assigned a unit with `Proxy=`. */
  readonly proxy?: LocalProxy | undefined;
}

/** Lists the providers in the order in which they work. A pull may need a credential, or files. */
export function createProviders(
  options: ProviderOptions & ProxyOptions & TimerStampOptions,
): readonly Provider[] {
  const { credentials, containers } = options;
  return [
    confinementProvider(options.hostClash),
    credentials && credentialProvider(credentials),
    fileProvider(options),
    options.proxy && proxyProvider(options.proxy, options),
    containers && imageProvider(containers),
    timerStampProvider(options),
  ].filter((provider) => provider !== undefined);
}
