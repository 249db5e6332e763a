import { isDeepStrictEqual } from 'node:util';
import { unknownNextOsVersion } from '@muster/core/model/update';
import type { MachineOsStatus } from '@muster/core/model/update';
import type { Clock } from '@muster/core/runtime/clock';
import { runPeriodically } from '@muster/core/runtime/periodic';
import type { OsRebootServices } from '@muster/systemd/host/host-system';
import { toShortLine } from './short-line.ts';
import type { ShellCommandResult } from './shell-command.ts';

export type RebootNeedReport = Pick<MachineOsStatus, 'rebootNeed' | 'source' | 'nextVersion'>;

/** `cause` identifies a failure of a source. Unlike the message, it is stable across polls. */
type Finding = RebootNeedReport & { readonly cause?: string };

export const rebootRequiredFile = '/run/reboot-required';

export interface RebootNeedSources {
  readonly host: Pick<OsRebootServices, 'stagedVersion'>;
  /** Whether `rebootRequiredFile` exists. */
  readonly hasFile: () => boolean;
  /** Runs the command `updates.needed`. Returns null if none is configured. */
  readonly askCommand: () => Promise<ShellCommandResult> | null;
}

interface NeedWatch extends RebootNeedSources {
  readonly clock: Clock;
  /** The result that an earlier musterd has found in this boot, or null. */
  readonly known: RebootNeedReport | null;
  readonly onChange: (need: RebootNeedReport) => void;
}

const pollEveryMs = 10_000;
/** How often update_engine and `updates.needed` are polled while the result is stable. */
const askEveryMs = 60_000;
const no: RebootNeedReport = { rebootNeed: 'no' };

/**
 * Polls whether a reboot is needed, and reports a result once two polls in a row agree on it. The
 * first `no` of a boot is reported at once.
 */
export async function watchRebootNeed(watch: NeedWatch, signal: AbortSignal): Promise<void> {
  const { clock } = watch;
  let { known } = watch;
  let last = { need: known ?? no, hasFile: false, at: -Infinity };
  let lastCause: string | undefined;
  await runPeriodically({ clock, everyMs: pollEveryMs, signal }, async () => {
    const hasFile = watch.hasFile();
    const isSettled = hasFile === last.hasFile && isDeepStrictEqual(last.need, known);
    if (!isSettled || clock.monotonic() - last.at >= askEveryMs) {
      const { cause, ...found } = await querySources(watch, hasFile);
      const need = cause !== undefined && cause === lastCause ? last.need : found;
      lastCause = cause;
      if (isDeepStrictEqual(need, last.need) && !isDeepStrictEqual(need, known)) {
        known = need;
        watch.onChange(need);
      }
      last = { need, hasFile, at: clock.monotonic() };
    }
  });
}

/** Asks all sources. Any `yes` wins, and update_engine comes first because it knows the version. */
async function querySources(sources: RebootNeedSources, hasFile: boolean): Promise<Finding> {
  const needs: Finding[] = [
    await askEngine(sources),
    hasFile ? { rebootNeed: 'yes', source: rebootRequiredFile } : no,
    needOfCommand(await sources.askCommand()),
  ];
  const first = (word: RebootNeedReport['rebootNeed']): Finding | undefined =>
    needs.find(({ rebootNeed }) => rebootNeed === word);
  return first('yes') ?? first('unknown') ?? no;
}

async function askEngine({ host }: RebootNeedSources): Promise<Finding> {
  try {
    const staged = await host.stagedVersion();
    if (staged === null) return no;
    // Strip the build id, so that the version can be compared with VERSION_ID of os-release.
    const version = toShortLine(staged).replace(/\+.*/, '');
    const nextVersion = /^[0.]*$/.test(version) ? unknownNextOsVersion : version;
    return { rebootNeed: 'yes', source: 'update_engine', nextVersion };
  } catch (error) {
    const source = `update_engine cannot be asked: ${toShortLine(error)}`;
    return { rebootNeed: 'unknown', source, cause: 'engine' };
  }
}

function needOfCommand(end: ShellCommandResult | null): Finding {
  if (end === null || end.status === 1) return no;
  if (end.status === 0) return { rebootNeed: 'yes', source: 'updates.needed' };
  const source = `updates.needed ${end.text}`;
  return { rebootNeed: 'unknown', source, cause: `exit ${end.status}` };
}
