import type { Containers } from '@muster/core';
import type { CredentialKeeper } from '../credentials/credential-keeper.ts';
import { credentialProvider } from './credentials.ts';
import { imageProvider } from './images.ts';
import type { Provider } from './provider.ts';

export interface ProviderOptions {
  /** Absent: the agent must not get units of Quadlet files. */
  readonly containers?: Containers | undefined;
  /** Absent: credentials are left to systemd. */
  readonly credentials?: CredentialKeeper | undefined;
}

/** Lists the providers in the order in which they work. A pull may need a credential. */
export function providersOf({ credentials, containers }: ProviderOptions): readonly Provider[] {
  return [
    credentials && credentialProvider(credentials),
    containers && imageProvider(containers),
  ].filter((provider) => provider !== undefined);
}
