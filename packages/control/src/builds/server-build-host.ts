import type { BuilderHost, BuildReporter } from '@muster/builds/run-builder';
import type { BuildHost } from '@muster/builds/run-build';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { fallbackOnError, NotFoundError } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import type { BuildCaller } from '@muster/protocol/bodies';
import type { ControlContext } from '../common/context.ts';
import { isRefusal } from '../common/errors.ts';
import { listVariables } from '../credentials/project-variables.ts';
import { isBundleOnReplica } from '../files/holders.ts';
import { renderMachines } from '../render/render.ts';
import { chooseCopyForRun } from '../runs/choose-place.ts';
import { connectToRunner } from '../runs/reach-runner.ts';
import { destroyUnits } from '../units/destroy-units.ts';
import { waitForUnits } from '../units/wait.ts';
import { budgetOfCaller } from './build-caller.ts';
import { loadBuilder, readBuildLimits, writeBuilder } from './load-builder.ts';
import { storeBundleForCaller } from './store-for-caller.ts';

/**
 * Lets this server drive a builder with the identity and limits of a caller, whose right to the
 * project has been checked.
 * @param context - must be the very object that the handler was given
 */
export function serverBuilderHost(context: ControlContext, caller: BuildCaller): BuilderHost {
  const { units, explainer, clock } = context;
  const isDeployer = caller.deployerOf !== null;
  const origin = () => ({ by: caller.by, at: clock.now() });
  const snapshot = async () => (await units.cluster()).snapshot();
  return {
    machines: async () => renderMachines(await snapshot()),
    buildLimits: async (project) => (isDeployer ? readBuildLimits(units, project) : null),
    loadBuilder: ({ project, image }, request) => {
      const writer = { ...context, origin: origin(), budget: budgetOfCaller(context, caller) };
      if (isDeployer) return loadBuilder(writer, project, request);
      return writeBuilder(writer, project, request, { image });
    },
    wait: async (wait, read, signal) => {
      const view = await units.cluster();
      const request = { ...wait, rolling: null, machines: null };
      const send: Parameters<typeof waitForUnits>[0]['send'] = (lines) => lines.forEach(read);
      await waitForUnits({ view, explainer, clock, request, send, signal });
    },
    startRun: async (request, signal) => {
      const { id, unit } = request;
      const { machine, bootId } = chooseCopyForRun(await snapshot(), unit);
      const open = await connectToRunner(context, machine, signal);
      await units.noteRun({ type: 'run', id, unit, machine, program: 'bash', origin: origin() });
      signal.throwIfAborted();
      return open({ ...request, bootId });
    },
    destroyUnit: async (unit) => {
      await destroyUnits(units, [unit], origin());
    },
  };
}

/** Adds what a whole build needs. */
export function serverBuildHost(
  context: ControlContext,
  caller: BuildCaller,
  reporter: BuildReporter,
): BuildHost {
  const { units } = context;
  const prefix = caller.deployerOf === null ? '' : `${caller.deployerOf}:`;
  const isOwnKey = (key: string): boolean => key === prefix + key.slice(-64);
  return {
    ...serverBuilderHost(context, caller),
    variables: (project, query) =>
      listVariables(units, project, query?.fingerprint?.split(',')).catch(
        fallbackOnError(NotFoundError, null),
      ),
    storedBundles: async () => {
      const snapshot = (await units.cluster()).snapshot();
      return [...snapshot.bundles.values()]
        .filter(({ isSafe, digest }) => isSafe && isBundleOnReplica(snapshot, digest))
        .map(({ digest, downloads }) => ({
          digest,
          downloads: downloads.filter(isOwnKey).map((key) => key.slice(-64)),
        }));
    },
    storeOutput: async (bundle, label, signal) => {
      reporter.progress(`Storing ${label}`);
      try {
        return (await storeBundleForCaller(context, caller, bundle, signal)).warnings;
      } catch (cause) {
        if (!isRefusal(cause)) throw cause;
        const message = `cannot store ${label}: ${cause.message}`;
        throw new CommandFailedError(escapeControls(message), { cause });
      } finally {
        reporter.progress(null);
      }
    },
  };
}
