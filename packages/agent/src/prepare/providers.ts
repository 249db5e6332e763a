import type { Clock, Containers } from '@muster/core';
import type { CredentialKeeper } from '../credentials/credential-keeper.ts';
import { confinementProvider } from './confinement.ts';
import type { HostClash } from './confinement.ts';
import { credentialProvider } from './credentials.ts';
import { fileProvider } from './files.ts';
import type { FileOptions } from './placed-unit.ts';
import { imageProvider } from './images.ts';
import type { Provider } from './provider.ts';
import { proxyProvider } from './proxy.ts';
import type { LocalProxy, ProxyOptions } from './proxy.ts';
import { stampProvider } from './stamps.ts';
import type { StampOptions } from './stamps.ts';

export interface ProviderOptions extends FileOptions {
  readonly clock: Clock;
  /** Checks a confined unit against the host. Without it, only the unit's text is checked. */
  readonly hostClash?: HostClash | undefined;
  /** Required if the agent can be assigned units from Quadlet files. */
  readonly containers?: Containers | undefined;
  /** Without this, finding credentials is left to systemd. */
  readonly credentials?: CredentialKeeper | undefined;
  /** Required if the agent can be assigned a unit with `Proxy=`. */
  readonly proxy?: LocalProxy | undefined;
}

/** Lists the providers in the order in which they work. A pull may need a credential, or files. */
export function providersOf(
  options: ProviderOptions & ProxyOptions & StampOptions,
): readonly Provider[] {
  const { credentials, containers } = options;
  return [
    confinementProvider(options.hostClash),
    credentials && credentialProvider(credentials),
    fileProvider(options),
    options.proxy && proxyProvider(options.proxy, options),
    containers && imageProvider(containers),
    stampProvider(options),
  ].filter((provider) => provider !== undefined);
}
