import { connect } from 'node:net';
import { join } from 'node:path';
import type { Clock } from '@muster/core/runtime/clock';
import { errorCodeOrText } from '@muster/core/runtime/errors';
import {
  commandsToEndSessions,
  formatHaproxyCommand,
  haproxyStateQuery,
  parseHaproxyState,
} from '../haproxy/commands.ts';
import type { HaproxyCommand, HaproxyRuntimeState, SessionSelection } from '../haproxy/commands.ts';
import { countersQuery, parseCounters } from '../haproxy/counters.ts';
import type { WorkerCounters } from '../haproxy/counters.ts';
import { noteLossCommand } from '../haproxy/repeat.ts';
import { firstHaproxyAlert } from './haproxy-check.ts';

const responseTimeoutMs = 5_000;
const reloadTimeoutMs = 120_000;
/** A line has to fit into HAProxy's buffer of 16 kB. */
const maxLineLength = 15_000;

/** @param runtime - the directory of the sockets */
export async function inspectHaproxy(runtime: string): Promise<HaproxyRuntimeState | null> {
  const path = join(runtime, 'admin.sock');
  // Retry, because a worker that is exiting may truncate its response.
  for (let attempt = 0; attempt < 3; attempt++) {
    const response = await ask(path, haproxyStateQuery);
    const running = parseHaproxyState(response ?? '');
    if (response === null || running !== null) return running;
  }
  throw new Error(`the HAProxy at ${path} does not run with the file of musterd`);
}

export async function sendHaproxyCommands(
  runtime: string,
  commands: readonly HaproxyCommand[],
): Promise<void> {
  const lines: string[] = [];
  for (const command of commands.map(formatHaproxyCommand)) {
    const fits = (lines.at(-1)?.length ?? Infinity) + command.length < maxLineLength;
    lines.push(fits ? `${lines.pop()};${command}` : command);
  }
  for (const line of lines) await ask(join(runtime, 'admin.sock'), line);
}

/** Ends these sessions in all workers, and returns whether there were any. */
export async function endHaproxySessions(
  runtime: string,
  selection: SessionSelection,
): Promise<boolean> {
  const askMaster = async (line: string): Promise<string> =>
    (await ask(join(runtime, 'master.sock'), line)) ?? '';
  const workers = [...(await askMaster('show proc')).matchAll(/^(\d+) +worker/gm)];
  let hasEnded = false;
  for (const [index, [, pid]] of workers.entries()) {
    const sessions = await askMaster(`@!${pid} show sess`);
    const commands = commandsToEndSessions(sessions, selection, index > 0);
    for (const command of commands) {
      await askMaster(`experimental-mode on;@!${pid} ${noteLossCommand}`);
      await askMaster(`@!${pid} ${command}`);
    }
    hasEnded ||= commands.length > 0;
  }
  return hasEnded;
}

/**
 * Reloads HAProxy, and returns an error message or null. HAProxy 2.6 does not respond to `reload`,
 * so the outcome is read from the master's counters.
 */
export async function reloadHaproxy(
  runtime: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  const path = join(runtime, 'master.sock');
  const askMaster = async (line: string): Promise<string> =>
    (await ask(path, line, reloadTimeoutMs, signal)) ?? '';
  const counters = async (): Promise<string[]> =>
    /^(\d+) +master +(\d+) \[failed: (\d+)\]/m.exec(await askMaster('show proc'))?.slice(1) ?? [];
  let [pid, reloads] = await counters();
  // Just after its start or a reload, the master executes itself again and drops connections.
  for (let silences = 0; pid === undefined && silences < 100 && !signal.aborted; silences++) {
    await clock.sleep(50, signal);
    [pid, reloads] = await counters();
  }
  if (pid === undefined)
    throw new Error(`cannot reload HAProxy: its ExecStart= needs -Ws -S ${path},mode,600`);
  const output = await askMaster('reload');
  for (let silences = 0; silences < 200 && !signal.aborted; silences++) {
    const [pidNow, reloadsNow, failures] = await counters();
    if (pidNow !== undefined && pidNow !== pid)
      throw new Error('HAProxy was restarted during a reload');
    if (pidNow !== undefined && reloadsNow !== reloads) {
      if (failures === '0') return null;
      return (
        firstHaproxyAlert(output) ??
        'the reload has failed, as when a port is in use; see the journal of the proxy'
      );
    }
    await clock.sleep(50, signal);
  }
  throw new Error('HAProxy has not finished its reload');
}

/** Returns the counters of the newest worker, or null if HAProxy is not listening. */
export async function readHaproxyCounters(runtime: string): Promise<WorkerCounters | null> {
  const response = await ask(join(runtime, 'admin.sock'), countersQuery);
  const counters = parseCounters(response ?? '');
  if (response !== null && counters === null) throw new Error('HAProxy has sent no counters');
  return counters;
}

export interface HeldWorker {
  /** Returns null if the worker has ended or hangs. */
  counters(): Promise<WorkerCounters | null>;
  release(): void;
}

/**
 * Opens a session with the newest worker. After a reload, that keeps the worker from exiting with
 * counts that nobody has read.
 */
export async function holdHaproxyWorker(runtime: string): Promise<HeldWorker> {
  const socket = connect(join(runtime, 'admin.sock')).setEncoding('utf8').unref();
  const release = (): void => void socket.destroy();
  const chunks = socket.on('error', release).on('timeout', release)[Symbol.asyncIterator]();
  const send = async (line: string): Promise<string> => {
    let response = '';
    socket.setTimeout(responseTimeoutMs).write(`${line}\n`);
    while (!response.endsWith('\n> ')) {
      const next = await chunks.next().catch(() => null);
      if (next === null || next.done === true) return '';
      response += String(next.value);
    }
    socket.setTimeout(0);
    return response.slice(0, -2);
  };
  await send('prompt');
  await send(`set timeout cli ${reloadTimeoutMs / 1000}`);
  const counters = async (): Promise<WorkerCounters | null> => {
    let response = '';
    // Some versions print a prompt after each command of a line.
    for (const command of countersQuery.split(';')) response += await send(command);
    return parseCounters(response);
  };
  return { counters, release };
}

/** Sends one command line and returns the whole response, or null if HAProxy is not listening. */
function ask(
  path: string,
  line: string,
  timeoutMs = responseTimeoutMs,
  signal?: AbortSignal,
): Promise<string | null> {
  return new Promise((resolve, reject) => {
    let response = '';
    const socket = connect(path, () => socket.end(`${line}\n`));
    const giveUp = (): void => void socket.destroy();
    signal?.addEventListener('abort', giveUp);
    socket.setEncoding('utf8').on('data', (chunk: string) => (response += chunk));
    socket.setTimeout(timeoutMs, () => {
      reject(new Error(`HAProxy does not answer at ${path}`));
      giveUp();
    });
    socket.on('error', (error) => {
      const code = errorCodeOrText(error);
      if (['ENOENT', 'ECONNREFUSED'].includes(code)) resolve(null);
      else if (!['ECONNRESET', 'EPIPE'].includes(code))
        reject(new Error(`cannot ask HAProxy at ${path} (${code})`));
    });
    socket.on('close', () => {
      signal?.removeEventListener('abort', giveUp);
      resolve(response);
    });
  });
}
