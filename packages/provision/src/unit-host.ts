import type { ConfinedHostClashCheck } from '@muster/agent/prepare/confinement';
import { unitOwnedDirectories } from '@muster/core/confinement/sandbox';
import type { BundleMountHost } from '@muster/core/interfaces/bundle-store';
import { builderProjectOf } from '@muster/core/projects/builder-unit';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { ComponentContext } from '@muster/host/config/running-config';
import { readMissingSandboxFeatures } from '@muster/host/machine/sandbox-features';
import type { IsolationController } from '@muster/network/isolation/isolation-controller';
import {
  findHostDirectoryConflict,
  findLeftoverDirectory,
  findUnitWithProjectPrefix,
} from '@muster/systemd/files/host-clashes';
import { createBundleMountHost } from '@muster/systemd/host/local-unit-host';
import { openCredentialFiles } from './credentials/credential-files.ts';
import { bundleRootHostsPath } from './names/write-names.ts';

/** Returns access to the parts of this machine that units with `Files=` depend on. */
export function openBundleMountHost(
  context: Pick<ComponentContext, 'running' | 'env'>,
): BundleMountHost {
  const { running, env } = context;
  const { config } = running;
  return createBundleMountHost({
    manager: config.agent.manager,
    env,
    ownDirectories: [config.state, config.runtime],
    hostsFile: bundleRootHostsPath(config),
    namesFile: () => running.config.machine.hosts,
  });
}

/**
 * Creates the check that precedes each start or run of a confined unit. It reports if this machine
 * cannot confine the unit, or has a credential, unit or directory that clashes with it. It also
 * waits for the rules that isolate the project, and throws if they cannot be loaded.
 */
export function createConfinementCheck(
  { config, env, clock }: ComponentContext,
  isolation: IsolationController | null,
): ConfinedHostClashCheck {
  return async (project, unit, text) => {
    if ((await readMissingSandboxFeatures(config.agent.manager)).cannotConfine)
      return "the systemd of this machine is a user's, or too old for sandboxed units";
    for (const { name } of unitFactsOf(unit, text).credentials) {
      if (await openCredentialFiles(config, env)?.isOfHost(name))
        return `this machine has a secret ${name} of its own: choose another name`;
    }
    await isolation?.prepare(project);
    // The name and the directory of a builder are muster's own.
    if (builderProjectOf(unit) !== null) return null;
    const directories = unitOwnedDirectories(unit, parseUnitFile(text));
    const createdAt = await isolation?.limitsCreatedAt(project);
    return (
      findUnitWithProjectPrefix(project, [unit]) ??
      findHostDirectoryConflict(project, directories) ??
      findLeftoverDirectory(project, directories, { createdAt, now: clock.now() })
    );
  };
}
