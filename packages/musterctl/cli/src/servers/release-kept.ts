import type { ApiClient } from '@muster/client/client';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { groupInOrder, shortNameList } from '@muster/cli-base/output/fold-names';
import { pollOperationOrThrow } from '@muster/cli-base/progress/poll-operation';
import { textReporter } from '@muster/cli-base/progress/unit-reporter';
import { waitForUnits } from '../units/wait-for-units.ts';
import type { RestorePreviewRow } from './accept-lines.ts';

interface ReleaseContext extends CommandContext {
  readonly client: ApiClient;
  readonly options: { readonly timeout?: number };
}

/** The wait for a unit has a limit, because the backup's version may fit on no machine. */
const defaultStartSeconds = 300;

type Copies = readonly RestorePreviewRow[];

const keyOf = ({ unit, machine }: RestorePreviewRow): string => `${unit} ${machine}`;
const familyOf = ({ unit }: RestorePreviewRow): string => templateOrName(unit);
const isReverted = ({ outcome }: RestorePreviewRow): boolean => outcome === 'kept-other-text';

/**
 * Releases one copy of each template or unit, so that the others go on serving. Copies that only
 * stop come last, and together. @returns the released copies
 */
export async function releaseNextCopies(client: ApiClient, left: Copies): Promise<Copies> {
  const next = groupInOrder(left, familyOf).flatMap((copies) => {
    const reverted = copies.filter(isReverted);
    return reverted.find(({ isDown, isReleased }) => isDown ?? isReleased) ?? reverted[0] ?? copies;
  });
  const places = next.flatMap(({ unit, machine }) => (machine === null ? [] : { unit, machine }));
  if (places.length > 0) await client.releaseKept(places);
  return next;
}

/** Waits for the released copies, and releases the other chosen ones in the same way. */
export async function finishRelease(
  run: ReleaseContext,
  { revision }: RestoreStatusBody,
  chosen: Copies,
  released: Copies,
): Promise<RestoreStatusBody> {
  const { client, terminal, options } = run;
  const [chosenKeys, releasedKeys] = [new Set(chosen.map(keyOf)), new Set(released.map(keyOf))];
  const isLeft = (copy: RestorePreviewRow): boolean =>
    chosenKeys.has(keyOf(copy)) && !releasedKeys.has(keyOf(copy));
  let body: RestoreStatusBody;
  try {
    body = await pollOperationOrThrow({
      revision,
      terminal,
      timeout: options.timeout,
      ask: (known, signal) => client.restoreAfter(known, signal),
      isOver: ({ copies }) => copies.every((copy) => !releasedKeys.has(keyOf(copy))),
      timedOut: () =>
        `not all machines have given up their unmanaged units after ${options.timeout} s`,
      goesOn: 'the released units follow the backup',
    });
    const families = new Set(body.copies.filter(isLeft).map(familyOf));
    for (const copy of released) if (families.has(familyOf(copy))) await untilUp(run, body, copy);
  } catch (error) {
    const names = shortNameList([...new Set(chosen.filter(isLeft).map(({ unit }) => unit))]);
    if (names !== '')
      terminal.printError(
        `Still unmanaged: ${names}. A repeat reverts the next instance, so first correct a unit that is not up.`,
      );
    throw error;
  }
  const left = body.copies.filter(isLeft);
  if (left.length === 0) return body;
  return finishRelease(run, body, left, await releaseNextCopies(client, left));
}

async function untilUp(
  run: ReleaseContext,
  { revision, copies }: RestoreStatusBody,
  { unit, machine }: RestorePreviewRow,
): Promise<void> {
  const { client, terminal, options, printMessage } = run;
  const stored = await client.unit(unit);
  if (stored?.desiredState !== 'launched') return;
  // While other machines keep the unit, only a global one is sure to start on this machine.
  const machines = machine !== null && copies.some((each) => each.unit === unit) ? [machine] : null;
  if (machines !== null && !stored.isGlobal) return;
  await waitForUnits(run, textReporter({ ...terminal, print: printMessage }, false), {
    units: [unit],
    until: 'launched',
    machines,
    afterRevision: revision,
    limitMs: (options.timeout ?? defaultStartSeconds) * 1000,
  });
}
