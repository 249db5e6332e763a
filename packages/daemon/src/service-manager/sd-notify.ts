import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Log } from '@muster/core/runtime/log';
import type { Environment } from '@muster/host/config/config-sources';

/** `runProgram` cannot be used here, because it removes NOTIFY_SOCKET from the environment. */
const run = promisify(execFile);

/**
 * Reports the state of musterd to systemd, as described in sd_notify(3). Without systemd it does
 * nothing.
 */
export type SdNotifier = ReturnType<typeof createSdNotifier>;

/**
 * Uses systemd-notify(1), because Node cannot send to unix datagram sockets. A message takes 8 ms,
 * 1.3 ms of them in this process. Without root the unit needs `NotifyAccess=all`, because systemd
 * sees systemd-notify as the sender. If a message cannot be sent, this is only logged.
 */
export function createSdNotifier({ env, log }: { env: Environment; log: Log }) {
  const isNotified = Boolean(env['NOTIFY_SOCKET']);
  const watchdogMs = isNotified ? watchdogIntervalMs(env, process.pid) : null;
  let timer: NodeJS.Timeout | undefined;
  let isPinging = false;

  const send = async (...messages: string[]): Promise<void> => {
    if (!isNotified) return;
    try {
      await run('systemd-notify', messages, { env: { ...env }, timeout: 5000 });
    } catch (err) {
      log.warn({ err, messages }, 'service manager could not be notified');
    }
  };
  const ping = async (): Promise<void> => {
    if (isPinging) return;
    isPinging = true;
    await send('WATCHDOG=1');
    isPinging = false;
  };
  const oneLine = (text: string): string => `STATUS=${text.replaceAll(/\s+/g, ' ')}`;

  return {
    /** Reports that musterd is ready, and sends watchdog messages while the event loop runs. */
    ready: async (status: string) => {
      await send('READY=1', oneLine(status));
      if (watchdogMs !== null) timer ??= setInterval(() => void ping(), watchdogMs).unref();
    },
    /** Reports that a reload has begun. Call `ready` when it has finished. */
    reloading: () => {
      // systemd needs CLOCK_MONOTONIC in µs to distinguish this reload from earlier ones.
      const now = process.hrtime.bigint() / 1000n;
      return send('RELOADING=1', `MONOTONIC_USEC=${now}`);
    },
    /** Sets the status line of `systemctl status`. */
    status: (text: string) => send(oneLine(text)),
    stopping: () => send('STOPPING=1', 'STATUS=Stopping'),
    /** Asks systemd to wait at least this much longer for musterd to stop. */
    extendTimeout: (ms: number, status: string) =>
      send(`EXTEND_TIMEOUT_USEC=${ms * 1000}`, oneLine(status)),
    /** Ends the watchdog messages. */
    close: () => clearInterval(timer),
  };
}

/**
 * Returns the interval of watchdog messages: a third of the timeout, so that one may be late. Null
 * if systemd does not monitor this process.
 */
export function watchdogIntervalMs(env: Environment, pid: number): number | null {
  const allowedMs = Number(env['WATCHDOG_USEC'] ?? '0') / 1000;
  const isForUs = (env['WATCHDOG_PID'] ?? String(pid)) === String(pid);
  if (!isForUs || !Number.isFinite(allowedMs) || allowedMs < 3) return null;
  return Math.floor(allowedMs / 3);
}
