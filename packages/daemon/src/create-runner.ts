import { join } from 'node:path';
import { checkConfinedUnit } from '@muster/agent/prepare/confinement';
import { resolveUnitBundlePaths } from '@muster/agent/prepare/placed-unit';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { builderProjectOf } from '@muster/core/projects/builder-unit';
import { NotFoundError } from '@muster/core/runtime/errors';
import type { IsolationController } from '@muster/network/isolation/isolation-controller';
import type { BundleService } from '@muster/provision/files/create-bundle-service';
import { createConfinementCheck, openBundleMountHost } from '@muster/provision/unit-host';
import { matchesUnitFileHash } from '@muster/systemd/files/generated-text';
import { Podman } from '@muster/systemd/podman/podman';
import { LocalExecRunner } from '@muster/systemd/runs/machine-runner';
import type { DaemonContext } from './daemon-context.ts';

/** Creates the component that executes the commands of `musterctl run` on this machine. */
export function createExecRunner(
  context: DaemonContext,
  files: BundleService,
  isolation: IsolationController | null,
): LocalExecRunner {
  const { config, running, registry, stopDeadline, env, clock, log } = context;
  const { manager } = config.agent;
  const hostClash = createConfinementCheck(context, isolation);
  const storedText = async (hash: string): Promise<string> => {
    const text = (await registry.agent.unitFiles([hash])).get(hash);
    if (text === undefined) throw new NotFoundError('etcd no longer has its file: restart it');
    return text;
  };
  return new LocalExecRunner({
    manager,
    env,
    bootId: running.machine.bootId,
    clock,
    log: log.child({ component: 'runs' }),
    directory: config.runtime,
    // podman's generator empties its output directory, so the agent's cannot be shared.
    containers: new Podman({
      manager,
      env,
      directory: join(config.runtime, 'run-generator'),
      stateDirectory: config.state,
    }),
    quadletText: async (unit, hash) => {
      const text = await storedText(hash);
      if (bundlesNamedIn(text).length === 0) return text;
      const unitHost = openBundleMountHost({ running: { ...running, config }, env });
      return resolveUnitBundlePaths(unit, text, { bundles: files.bundles, unitHost }).text;
    },
    checkConfinedUnit: async (unit, { hash, text }) => {
      if (!matchesUnitFileHash(text, hash))
        return 'its file was changed on this machine: restart it';
      // A builder's file is written by musterd, and has options that a project's units may not have.
      const building = builderProjectOf(unit);
      if (building !== null) return hostClash(building, unit, text);
      // The installed file also has mounts for its bundles, which the confinement rules forbid.
      const stored = bundlesNamedIn(text).length === 0 ? text : await storedText(hash);
      return checkConfinedUnit(unit, stored, hostClash);
    },
    whileStopping: () => stopDeadline.extend('The commands of musterctl run are stopped'),
  });
}
