import { isDeepStrictEqual } from 'node:util';
import { anyOtherVersion } from '@muster/core';
import type { Clock, MachineSystem } from '@muster/core';
import type { HostSystem } from '@muster/systemd';
import { phrase } from './phrase.ts';
import type { CommandEnd } from './shell-command.ts';

export type Need = Pick<MachineSystem, 'rebootNeed' | 'source' | 'nextVersion'>;

/** `cause` says which source has failed, and how. Its message may differ each time. */
type Finding = Need & { readonly cause?: string };

export const rebootRequiredFile = '/run/reboot-required';

export interface NeedSources {
  readonly host: Pick<HostSystem, 'stagedVersion'>;
  /** Whether `rebootRequiredFile` exists. */
  readonly hasFile: () => boolean;
  /** Runs `updates.needed`. null: it is not set. */
  readonly askCommand: () => Promise<CommandEnd> | null;
}

export interface NeedWatch extends NeedSources {
  readonly clock: Clock;
  /** The need that an earlier musterd has found in this boot. null: nothing. */
  readonly known: Need | null;
  readonly onChange: (need: Need) => void;
}

const lookEveryMs = 10_000;
/** While nothing changes, only the file is looked at more often than this. */
const askEveryMs = 60_000;
const no: Need = { rebootNeed: 'no' };

/** Reports a need when two looks in a row agree on it. The first `no` of a boot counts at once. */
export async function watchNeed(watch: NeedWatch, signal: AbortSignal): Promise<void> {
  const { clock } = watch;
  let { known } = watch;
  let last = { need: known ?? no, hasFile: false, at: -Infinity };
  let lastCause: string | undefined;
  while (!signal.aborted) {
    const hasFile = watch.hasFile();
    const isSettled = hasFile === last.hasFile && isDeepStrictEqual(last.need, known);
    if (!isSettled || clock.monotonic() - last.at >= askEveryMs) {
      const { cause, ...found } = await look(watch, hasFile);
      const need = cause !== undefined && cause === lastCause ? last.need : found;
      lastCause = cause;
      if (isDeepStrictEqual(need, last.need) && !isDeepStrictEqual(need, known)) {
        known = need;
        watch.onChange(need);
      }
      last = { need, hasFile, at: clock.monotonic() };
    }
    await clock.sleep(lookEveryMs, signal);
  }
}

/** One `yes` is enough. update_engine comes first, because it knows the version. */
async function look(sources: NeedSources, hasFile: boolean): Promise<Finding> {
  const needs: Finding[] = [
    await askEngine(sources),
    hasFile ? { rebootNeed: 'yes', source: rebootRequiredFile } : no,
    needOfCommand(await sources.askCommand()),
  ];
  const first = (word: Need['rebootNeed']): Finding | undefined =>
    needs.find(({ rebootNeed }) => rebootNeed === word);
  return first('yes') ?? first('unknown') ?? no;
}

async function askEngine({ host }: NeedSources): Promise<Finding> {
  try {
    const staged = await host.stagedVersion();
    if (staged === null) return no;
    // VERSION_ID of os-release has no build id.
    const version = phrase(staged).replace(/\+.*/, '');
    const nextVersion = /^[0.]*$/.test(version) ? anyOtherVersion : version;
    return { rebootNeed: 'yes', source: 'update_engine', nextVersion };
  } catch (error) {
    const source = `update_engine cannot be asked: ${phrase(error)}`;
    return { rebootNeed: 'unknown', source, cause: 'engine' };
  }
}

function needOfCommand(end: CommandEnd | null): Finding {
  if (end === null || end.status === 1) return no;
  if (end.status === 0) return { rebootNeed: 'yes', source: 'updates.needed' };
  return {
    rebootNeed: 'unknown',
    source: `updates.needed ${end.text}`,
    cause: `exit ${end.status}`,
  };
}
