import { publicStatePath } from '@muster/core/data/directories';
import { escapeControls } from '@muster/core/text/printable';
import { chooseSnapshot, isOwnSnapshot, matchSnapshot } from '@muster/data/operations/snapshots';
import type { DataSnapshot } from '@muster/data/operations/snapshots';
import type { DataOperationBody, DataRestorePlanBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { hostnameResolver } from '@muster/cli-base/connection/find-machine';
import { confirm } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { formatByteSize } from '@muster/cli-base/output/plain-text';
import { ageText } from '@muster/cli-base/output/time-text';
import { awaitOutcome, carryOutDataOperation } from './carry-out.ts';
import { clientCluster, readClientOperation } from './client-cluster.ts';
import { followOperation } from './follow-operation.ts';
import { clusterIdentity, listSnapshots } from './list-snapshots.ts';
import type { RepositoryAccess } from './list-snapshots.ts';
import { sayRestorePrice, warnOfLostMachine } from './say-price.ts';

interface DataRestoreRequest extends ConfirmOptions, RepositoryAccess {
  /** The beginning of a snapshot's id, or `empty`. */
  readonly snapshot: string | undefined;
  readonly isPartial?: true | undefined;
  readonly waitForStart?: boolean;
}

/**
 * Lets the user confirm a snapshot and a machine, and has the data restored. An unfinished restore
 * gives the defaults of both.
 * @returns the host name of the machine
 */
export async function restoreData(
  context: CommandContext,
  wish: DataRestoreRequest,
): Promise<string> {
  const client = context.connect();
  const { unit } = wish.backup;
  const nameOf = await hostnameResolver(client);
  const { timeout, waitForStart } = wish;
  const request = { kind: 'restore', unit, nameOf, timeout, waitForStart } as const;
  const operation = (await client.dataOperations()).find(
    (each) => each.unit === unit && each.kind === 'restore' && each.phase !== 'over',
  );
  const earlier =
    operation ?? (await readClientOperation(clientCluster(context, timeout), request));
  // A restore from a backup of the cluster may have ended long ago, with a snapshot that is old now.
  const isStale = operation?.result === 'abandoned';
  const hasNewSource = wish.source !== undefined && wish.source.unit !== earlier?.source?.unit;
  const begunWith = isStale || hasNewSource ? undefined : (earlier?.snapshot ?? undefined);
  const keepsSnapshot = begunWith?.startsWith(wish.snapshot ?? '') === true;
  const options = {
    source: wish.source ?? (keepsSnapshot ? earlier?.source : undefined),
    isPartial: wish.isPartial || (keepsSnapshot && operation?.partial) || undefined,
  };
  if (begunWith === 'empty' && wish.snapshot === undefined)
    throw new CommandFailedError(
      'an empty start is unfinished: say --empty again, or choose a --snapshot',
    );
  const present = begunWith === undefined ? [] : await client.machines();
  const machine = wish.machine ?? present.find(({ id }) => id === earlier?.to)?.id;
  const isSame = begunWith !== undefined && keepsSnapshot && machine === earlier?.to;
  if (isSame && operation !== undefined && isGoingForward(operation)) {
    // A new request would restore the data a second time if this operation had just ended.
    const same = { ...request, ...options, to: operation.to, snapshot: begunWith };
    const begun = { operation, revision: operation.requestedAt + 1 };
    await awaitOutcome(context, same, await followOperation(context, same, begun));
    return escapeControls(nameOf(operation.to));
  }
  const plan = await (operation
    ? client.repeatedDataRestorePlan(unit, machine)
    : client.dataRestorePlan(unit, machine));
  const hostname = escapeControls(nameOf(plan.machine));
  let snapshot: string;
  // The leader decides whether one of its own records still proves that the data are installed.
  if (isSame && operation === undefined && earlier?.phase === 'starting') {
    context.terminal.printError(
      'An interrupted restore has installed the data. Only that one is finished now.',
    );
    snapshot = begunWith;
  } else {
    const id = wish.snapshot ?? begunWith;
    snapshot =
      id === 'empty'
        ? id
        : await showSnapshot(context, { ...wish, ...options, snapshot: id }, plan);
    if (id === 'empty') warnOfEmptyStart(context, plan);
    await warnOfLostMachine(context, unit);
    const what = id === 'empty' ? 'without data' : 'with these data';
    await confirm(context.terminal, wish, `Stop ${unit}, and put it on ${hostname} ${what}?`);
  }
  await carryOutDataOperation(context, { ...request, ...options, to: plan.machine, snapshot });
  return hostname;
}

function isGoingForward({ result, undo, phase }: DataOperationBody): boolean {
  return result === null && undo !== true && phase !== 'reverting';
}

/** Chooses the snapshot, and prints what the user has to know about it. @returns its full id */
async function showSnapshot(
  context: CommandContext,
  { backup, snapshot: id, source, isPartial, timeout }: DataRestoreRequest,
  plan: DataRestorePlanBody,
): Promise<string> {
  const { unit } = backup;
  const say = (line: string): void => context.terminal.printError(escapeControls(line));
  const all = await listSnapshots(context, { backup, source, machine: plan.machine, timeout });
  const own = await clusterIdentity(context);
  const chosen = chooseSnapshot(all, { unit: source?.unit ?? unit, id, ...own });
  const describe = (each: DataSnapshot): string =>
    `${each.id.slice(0, 8)} from ${ageText(each.at, Date.now())} ago, with ${formatByteSize(each.bytes)}`;
  say(`The snapshot${source ? ` of ${source.unit}` : ''} is ${describe(chosen)}.`);
  if (source === undefined) await sayRestorePrice(context, unit, chosen.at);
  const earlier = all
    .filter((each) => each.cluster !== own.cluster || isOwnSnapshot(each, own))
    .findLast(({ series, at }) => series !== chosen.series && at < chosen.at);
  if (id === undefined && earlier !== undefined)
    say(`The last one before a move, restore or empty start is ${describe(earlier)}.`);
  const later = all.findLast(({ at, cluster }) => at > chosen.at && cluster === own.cluster);
  if (id === undefined && later !== undefined) {
    const flaw = later.isPartial ? 'has lost data' : 'follows an empty start';
    const why = isOwnSnapshot(later, own) ? flaw : 'comes from another copy of this cluster';
    say(`warning: the newer ${describe(later)}, ${why}`);
  }
  if (chosen.method === 'live')
    say('warning: its files were copied while they could change, and may be inconsistent');
  const { directories, missing } = matchSnapshot(chosen, plan, { unit, source, isPartial });
  for (const { saved, path } of source ? directories : [])
    say(`Its ${publicStatePath(saved)} replaces ${publicStatePath(path)}.`);
  for (const path of missing) say(`warning: it does not contain ${path}`);
  // The data of another unit may lack a migration, however new they are.
  warnOfJobsAfter(context, plan, source ? 0 : chosen.at);
  return chosen.id;
}

function warnOfEmptyStart(context: CommandContext, plan: DataRestorePlanBody): void {
  if (plan.omitted.length > 0)
    context.terminal.printError(
      escapeControls(
        `The units that share its machine start too, even if they lack ${plan.omitted.join(', ')} there.`,
      ),
    );
  warnOfJobsAfter(context, plan, 0);
}

function warnOfJobsAfter(
  { terminal }: CommandContext,
  plan: DataRestorePlanBody,
  time: number,
): void {
  for (const { unit } of plan.finishedJobs.filter(({ at }) => at > time))
    terminal.printError(
      `warning: ${unit} does not run again by itself: if it migrates these data, run "musterctl restart ${unit}" afterwards`,
    );
}
