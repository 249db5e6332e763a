import type { ContainerRuntime } from '@muster/core/interfaces/containers';
import type { Clock } from '@muster/core/runtime/clock';
import type { CredentialInstaller } from '../credentials/credential-controller.ts';
import { confinementCheckProvider } from './confinement.ts';
import type { ConfinedHostClashCheck } from './confinement.ts';
import { credentialProvider } from './credentials.ts';
import { EmptyStartGuard } from './empty-start-guard.ts';
import type { EmptyStartOptions } from './empty-start-guard.ts';
import { fileBundleProvider } from './files.ts';
import { hostDropInProvider } from './host-drop-ins.ts';
import type { HostDropInOptions } from './host-drop-ins.ts';
import { imageProvider } from './images.ts';
import { mountProvider } from './mounts.ts';
import type { MountWaitOptions } from './mounts.ts';
import type { BundleMountOptions } from './placed-unit.ts';
import type { Provider } from './provider.ts';
import { proxyProvider } from './proxy.ts';
import type { ProxyConfigUpdater, ProxyProviderOptions } from './proxy.ts';
import { timerStampProvider } from './stamps.ts';
import type { TimerStampOptions } from './stamps.ts';
import { trialProvider } from './trial.ts';
import type { TrialRules } from './trial.ts';
import { tunnelProvider } from './tunnel.ts';
import type { TunnelReadiness } from './tunnel.ts';
import { backupFilesProvider, diskImageProvider } from './unit-data.ts';
import type { UnitDataHost } from './unit-data.ts';

export interface ProviderOptions
  extends BundleMountOptions, Pick<HostDropInOptions, 'hostDropIns'> {
  readonly clock: Clock;
  /** Checks a confined unit against the host. Without it, only the unit's text is checked. */
  readonly hostClash?: ConfinedHostClashCheck | undefined;
  /** Required if the agent can be assigned units from Quadlet files. */
  readonly containers?: ContainerRuntime | undefined;
  /** Required if the agent can be assigned units with `DiskMax=` or `Backup=`. */
  readonly dataHost?: UnitDataHost | undefined;
  /** Without this, a unit starts whether or not it has its data. */
  readonly emptyStarts?: EmptyStartOptions | undefined;
  /** Without this, finding credentials is left to systemd. */
  readonly credentials?: CredentialInstaller | undefined;
  /** Required if the agent can be assigned a unit with `Proxy=`. */
  readonly proxy?: ProxyConfigUpdater | undefined;
  /** Without this, units start whether or not the cluster encrypts its traffic. */
  readonly tunnel?: TunnelReadiness | undefined;
  /** Without this, the units of a test restore reach the outside world. */
  readonly trial?: TrialRules | undefined;
}

/** Lists the providers in the order in which they work. A pull may need a credential, or files. */
export function createProviders(
  options: ProviderOptions &
    ProxyProviderOptions &
    TimerStampOptions &
    MountWaitOptions &
    HostDropInOptions,
): readonly Provider[] {
  const { credentials, containers, dataHost } = options;
  return [
    options.trial && trialProvider(options.trial),
    options.tunnel && tunnelProvider(options.tunnel),
    confinementCheckProvider(options.hostClash),
    hostDropInProvider(options),
    mountProvider(options),
    credentials && credentialProvider(credentials),
    options.emptyStarts && new EmptyStartGuard(options.emptyStarts),
    dataHost && diskImageProvider(dataHost),
    fileBundleProvider(options),
    dataHost && backupFilesProvider(dataHost),
    options.proxy && proxyProvider(options.proxy, options),
    containers && imageProvider(containers, options.clock),
    timerStampProvider(options),
  ].filter((provider) => provider !== undefined);
}
