/** How a unit of the fake behaves. Absent values are taken from its unit file. */
export interface UnitScript {
  /** The duration of a start job. For a oneshot, this is how long it runs. */
  readonly startMs?: number;
  readonly stopMs?: number;
  /** The unit cannot be stopped, like the mount of a file system that is in use. */
  readonly isBusy?: boolean;
  /** The exit status of a main process that ends by itself. null: it keeps running. */
  readonly exitCode?: number | null;
  /** How long a service is active before its main process ends with `exitCode`. */
  readonly upMs?: number;
  readonly isOneshot?: boolean;
  readonly remainsAfterExit?: boolean;
  /** false: a condition such as ConditionPathExists= is not met. */
  readonly isConditionMet?: boolean;
  /** Units that have to be started first. */
  readonly requires?: readonly string[];
  /** Units whose stop is passed on to this one, unless it is unordered. */
  readonly stopsWith?: readonly string[];
  /** The `SubState` while it is active. null: the usual one of its type. */
  readonly subState?: string | null;
  /** How systemd restarts the unit after a failure. null: it does not. */
  readonly restart?: RestartScript | null;
}

export interface RestartScript {
  readonly delayMs: number;
  /** The maximum number of restarts. */
  readonly burst: number;
}

/** The exit status that systemd reports for a program that cannot be executed. */
const execFailed = 203;

/**
 * Reads the options of a unit file that tests need: Type=oneshot, RemainAfterExit=, Requires=,
 * ConditionPathExists= (met only for `/`), Restart= (only after failures), RestartSec= in seconds,
 * StartLimitBurst= (without an interval) and StartLimitIntervalSec=0.
 *
 * ExecCondition= can be true or false.
 * ExecStop= can be `sleep N`. ExecStart= can be true, false, `sleep N`,
 * `sh -c "sleep N; exit N"` or a path below /nonexistent.
 * Any other program runs forever, or succeeds in a oneshot.
 */
export function scriptOf(text: string): Required<UnitScript> {
  const values = (key: string): readonly string[] =>
    [...text.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map((match) => (match[1] ?? '').trim());
  const last = (key: string): string => values(key).at(-1) ?? '';
  const type = last('Type');
  const isOneshot = type === 'oneshot';
  const exec = last('ExecStart');
  const [, delay, status] = /sh -c ["']sleep ([0-9.]+); exit (\d+)["']$/.exec(exec) ?? [];
  const seconds = delay === undefined ? secondsOf(exec) : Number(delay);
  const exitCode = status === undefined ? exitOf(exec) : Number(status);
  return {
    startMs: isOneshot ? seconds * 1_000 : 0,
    upMs: Number(delay ?? 0) * 1_000,
    stopMs: secondsOf(last('ExecStop')) * 1_000,
    isBusy: false,
    stopsWith: [],
    subState: null,
    exitCode: exitCode ?? (isOneshot ? 0 : null),
    isOneshot: isOneshot || (type === 'exec' && exitCode === execFailed),
    remainsAfterExit: ['yes', 'true', '1', 'on'].includes(last('RemainAfterExit')),
    isConditionMet:
      values('ConditionPathExists').every((path) => path === '/') &&
      exitOf(last('ExecCondition')) !== 1,
    requires: values('Requires').flatMap((names) => names.split(/\s+/).filter(Boolean)),
    restart: ['always', 'on-failure'].includes(last('Restart'))
      ? {
          delayMs: Number(last('RestartSec') || '0.1') * 1_000,
          burst:
            last('StartLimitIntervalSec') === '0' ? Infinity : Number(last('StartLimitBurst') || 5),
        }
      : null,
  };
}

function secondsOf(exec: string): number {
  return Number(/sleep ([0-9.]+)$/.exec(exec)?.[1] ?? 0);
}

function exitOf(exec: string): number | null {
  const program = exec.replace(/^[-+!@:]+/, '').split(/\s/)[0] ?? '';
  if (program.startsWith('/nonexistent')) return execFailed;
  if (program.endsWith('/false')) return 1;
  return program.endsWith('/true') ? 0 : null;
}
