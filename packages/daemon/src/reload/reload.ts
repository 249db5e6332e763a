import type { Log } from '@muster/core/runtime/log';
import { ConfigError } from '@muster/host/config/config';
import type { Config } from '@muster/host/config/config-model';
import type { LiveConfigAndMachine } from '@muster/host/config/running-config';
import type { readCapacity } from '@muster/host/machine/capacity';
import type { readMachineAddress } from '@muster/host/machine/facts';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';
import { addressUnlessLost } from '../presence/facts-watch.ts';
import { planConfigReload } from './reload-plan.ts';

/** The functions that read new values. If one of them rejects, nothing has changed. */
interface ReloadSources {
  /** @throws {ConfigError} */
  readonly config: () => Promise<Config>;
  readonly address: typeof readMachineAddress;
  readonly capacity: typeof readCapacity;
}

/** The functions that apply a reload. */
export interface ConfigReloadHooks {
  /**
   * Reads the certificates again and listens on the configured addresses. If this fails, the old
   * listeners stay.
   * @returns the URL for other machines at `address`; null if they cannot reach this API
   */
  readonly listen: (config: Config, address: string | null) => Promise<string | null>;
  /** Applies all other values. It must not fail, and must ignore unchanged values. */
  readonly apply: (config: Config) => void;
  /** Publishes the machine's record to the cluster and to its units. Never rejects. */
  readonly publish: (machine: MachineSelfReport) => Promise<void>;
}

export interface ReloadOptions {
  readonly running: LiveConfigAndMachine;
  readonly sources: ReloadSources;
  readonly targets: ConfigReloadHooks;
  readonly log: Log;
  /** @param waiting - the number of keys that need a restart */
  readonly onEnd: (result: 'applied' | 'refused', waiting: number) => void;
}

/**
 * Reads the configuration again, and applies the values that need no restart. planConfigReload decides
 * which these are. Steps that can fail come first, so a failed reload changes nothing. Never
 * rejects.
 */
export async function reloadConfig(options: ReloadOptions): Promise<void> {
  const { running, sources, targets, log, onEnd } = options;
  try {
    const next = await sources.config();
    // The API has to check certificates according to the role with which it was started.
    if (next.membership?.role !== running.config.membership?.role) {
      throw new ConfigError(['this machine has joined or left a cluster; restart musterd']);
    }
    const { config, changed, waiting } = planConfigReload(running.config, next);
    const configured = addressUnlessLost(config.machine.address, running.machine);
    // Without a default route, `watchSystemChanges` decides whether the address is gone.
    const address = (await sources.address(configured)) ?? running.machine.address;
    const capacity = await sources.capacity(config);
    const apiUrl = await targets.listen(config, address);
    running.config = config;
    const { metadata } = config.machine;
    running.machine = { ...running.machine, address, apiUrl, metadata, capacity };
    targets.apply(config);
    await targets.publish(running.machine);
    for (const key of waiting) {
      log.warn({ key }, 'this key has a new value, which needs a restart of musterd');
    }
    log.info({ changed }, 'the configuration was reloaded');
    onEnd('applied', waiting.length);
  } catch (err) {
    const problems = err instanceof ConfigError ? err.problems : null;
    for (const problem of problems ?? []) log.error({ problem }, 'the configuration is not valid');
    log.error(
      problems === null ? { err } : { problems: problems.length },
      'the configuration was not reloaded; everything is as it was',
    );
    onEnd('refused', 0);
  }
}
