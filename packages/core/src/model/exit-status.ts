import type { JsonFields } from '../text/json-fields.ts';

/** How a process of a service has ended, as in systemd's ExecMainCode and ExecMainStatus. */
export interface ProcessExit {
  readonly code: (typeof processExitKinds)[number];
  /** The exit status if `code` is `exited`, else the number of the signal. */
  readonly status: number;
  /** The unit option that ran the process, such as `ExecStartPost`. Absent for the main process. */
  readonly option?: string;
}

/** `killed`: a signal ended the process. `dumped`: the same, with a core dump. */
export const processExitKinds = ['exited', 'killed', 'dumped'] as const;

export function parseProcessExit(f: JsonFields): ProcessExit {
  return {
    code: f.oneOf('code', processExitKinds),
    status: f.count('status'),
    ...f.optionalTexts('option'),
  };
}

/** The names of exit statuses, from "Process Exit Codes" in systemd.exec(5). */
const statusNames: ReadonlyMap<number, string> = new Map([
  [0, 'SUCCESS'],
  [1, 'FAILURE'],
  ...numbered(2, 'INVALIDARGUMENT NOTIMPLEMENTED NOPERMISSION NOTINSTALLED NOTCONFIGURED'),
  [7, 'NOTRUNNING'],
  ...numbered(64, 'USAGE DATAERR NOINPUT NOUSER NOHOST UNAVAILABLE SOFTWARE OSERR OSFILE'),
  ...numbered(73, 'CANTCREAT IOERR TEMPFAIL PROTOCOL NOPERM CONFIG'),
  ...numbered(200, 'CHDIR NICE FDS EXEC MEMORY LIMITS OOM_ADJUST SIGNAL_MASK STDIN STDOUT'),
  ...numbered(210, 'CHROOT IOPRIO TIMERSLACK SECUREBITS SETSCHEDULER CPUAFFINITY GROUP USER'),
  ...numbered(218, 'CAPABILITIES CGROUP SETSID CONFIRM STDERR'),
  ...numbered(224, 'PAM NETWORK NAMESPACE NO_NEW_PRIVILEGES SECCOMP SELINUX_CONTEXT PERSONALITY'),
  ...numbered(231, 'APPARMOR ADDRESS_FAMILIES RUNTIME_DIRECTORY'),
  ...numbered(235, 'CHOWN SMACK_PROCESS_LABEL KEYRING STATE_DIRECTORY CACHE_DIRECTORY'),
  ...numbered(240, 'LOGS_DIRECTORY CONFIGURATION_DIRECTORY NUMA_POLICY CREDENTIALS BPF'),
  [255, 'EXCEPTION'],
]);

/** Linux signals, from number 1 on. @see signal(7) */
const signalNames =
  'HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS'.split(
    ' ',
  );
const firstRealTime = 34;

function numbered(first: number, names: string): (readonly [number, string])[] {
  return names.split(' ').map((name, i) => [first + i, name] as const);
}

/** Formats an exit like systemctl(1): `203/EXEC`, `1/FAILURE`, `42`, `killed/SEGV`. */
export function formatProcessExit({ code, status, option }: ProcessExit): string {
  if (option !== undefined) return `${formatProcessExit({ code, status })} in ${option}=`;
  if (code !== 'exited') return `${code}/${signalName(status)}`;
  const name = statusNames.get(status);
  return name === undefined ? String(status) : `${status}/${name}`;
}

function signalName(signal: number): string {
  if (signal >= firstRealTime) return `RTMIN+${signal - firstRealTime}`;
  return signalNames[signal - 1] ?? String(signal);
}

/** Values of systemd's `Result` that add nothing to the exit status, and so are not shown. */
const plainResults: readonly string[] = ['exit-code', 'signal', 'core-dump'];

/**
 * Explains the result `unsupported`, by unit type. systemd gives it if /dev/autofs is missing, or
 * if /proc/swaps is missing or the machine is a container.
 */
const missingSupport: ReadonlyMap<string, string> = new Map([
  ['automount', "the machine's kernel has no autofs, or keeps it from containers"],
  ['swap', 'the machine is a container, or its kernel has no swap'],
]);

/**
 * Describes a failure in short: `203/EXEC`, `start-limit-hit, 1/FAILURE`, `timeout`, `dependency`.
 * @param result - as in `UnitState`
 */
export function formatUnitFailure(unit: string, result: string, exit: ProcessExit | null): string {
  if (result === 'unsupported') {
    const missing = missingSupport.get(unit.slice(unit.lastIndexOf('.') + 1));
    return missing === undefined ? result : `${result}: ${missing}`;
  }
  if (exit === null || (exit.code === 'exited' && exit.status === 0)) return result;
  return plainResults.includes(result)
    ? formatProcessExit(exit)
    : `${result}, ${formatProcessExit(exit)}`;
}

/** The exit status with which systemd reports that it could not execute the program. */
export const execFailedExitStatus = 203;
