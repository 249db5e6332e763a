import { messageOf } from '@muster/core/runtime/errors';
import type { DataOperationBody, UnitBody, UnitStateBody } from '@muster/protocol/bodies';
import { askServer } from './host-steps.ts';
import { crashLoopingUnits, restoredUnits } from './restore-plan.ts';
import { warn } from './set-up-hosts.ts';
import type { Setup } from './set-up-hosts.ts';

/**
 * Restores the data of these units, and returns the failures. The start of one may need any other,
 * so no start is awaited unless all data are back.
 */
export async function restoreUnits(
  setup: Setup,
  units: readonly string[],
  { unsaved, restoredAt }: { readonly unsaved: readonly string[]; readonly restoredAt: number },
): Promise<string[]> {
  const { host } = setup.first;
  const failures: string[] = [];
  for (const unit of units) {
    const onLine = setup.step(host, `restoring the data of ${unit}`);
    await host.change('restore-data', { args: [unit], onLine }).catch((error: unknown) => {
      failures.push(messageOf(error));
      if (unsaved.includes(unit))
        failures.push(
          `If ${unit} was never backed up, start it without data: musterctl data restore --empty ${unit}`,
        );
    });
  }
  // A restored unit may wait for one that has crashed, and that may crash until another one is up.
  const startCrashed = () =>
    startCrashedUnits(setup).catch((error: unknown) => warn(setup.context, [messageOf(error)]));
  await startCrashed();
  if (failures.length > 0) return failures;
  const failed = await awaitStarts(setup, restoredAt).catch((error: unknown) => [messageOf(error)]);
  await startCrashed();
  return failed;
}

/** A unit that fails may need one that was still starting, so it gets a second try at the end. */
async function awaitStarts(
  { first: { host }, step }: Setup,
  restoredAt: number,
): Promise<string[]> {
  const restored = restoredUnits({
    restoredAt,
    units: await askServer<UnitBody[]>(host, 'list-unit-files'),
    operations: await askServer<DataOperationBody[]>(host, 'data', 'status', '--operations'),
  });
  const start = (units: readonly string[], text: string) =>
    host.change('musterctl', { args: ['start', ...units], onLine: step(host, text) });
  const failed: typeof restored = [];
  for (const each of restored)
    await start(each.launched, `waiting for ${each.unit}`).catch(() => failed.push(each));
  const failures: string[] = [];
  for (const { unit, launched } of failed)
    await start(launched, `starting ${unit} again`).catch((error: unknown) =>
      failures.push(messageOf(error)),
    );
  return failures;
}

/** A unit may be broken for another reason, so the restore neither waits for it nor fails with it. */
async function startCrashedUnits({ context, first: { host }, step }: Setup): Promise<void> {
  const units = await askServer<UnitBody[]>(host, 'list-unit-files');
  const states = await askServer<UnitStateBody[]>(host, 'list-units');
  for (const unit of crashLoopingUnits(units, states))
    await host
      .change('musterctl', {
        args: ['start', '--no-block', unit],
        onLine: step(host, `starting ${unit} again`),
      })
      .catch((error: unknown) => warn(context, [messageOf(error)]));
}
