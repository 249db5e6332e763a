import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { CredentialRestartsBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '../args/errors.ts';
import { pollOperationOrThrow, waitStatusPrinter } from './poll-operation.ts';
import type { RestartWaitContext } from './wait-for-restarts.ts';

type Loading = NonNullable<CredentialRestartsBody['proxy']>;
type Entry = Loading['machines'][number];

/** How long to wait for proxies, which batch changes for 5 s and may defer a reload for 60 s. */
export const proxyTimeoutSeconds = 75;

/**
 * Waits until the running proxies have loaded a credential, or explains why none uses it.
 * @throws {CommandFailedError} if a proxy rejects the credential, or on a timeout
 * @throws {InterruptedError}
 */
export async function waitForProxies(name: string, waiting: RestartWaitContext): Promise<void> {
  const { revision, print, terminal, timeout = proxyTimeoutSeconds } = waiting;
  let status = 'waiting for musterd';
  const printer = waitStatusPrinter(terminal);
  await pollOperationOrThrow({
    ...waiting,
    timeout,
    isOver: ({ proxy }) => {
      if (proxy === undefined) return false;
      if (proxy.valueRevision !== revision)
        throw new CommandFailedError(`somebody has set another value of ${name} meanwhile`);
      const refused = proxy.machines.find(({ state }) => state === 'refused');
      if (refused !== undefined) {
        const refusal = `HAProxy on ${nameOf(refused)} refuses ${name}, and goes on as before until you correct or remove it: ${refused.reason}`;
        throw new CommandFailedError(escapeControls(refusal));
      }
      const behind = proxy.machines.filter(({ state }) => state === 'waiting');
      if (behind.length === 0) {
        for (const line of resultLines(proxy)) print(escapeControls(line));
        return true;
      }
      status = escapeControls(`waiting for the proxy on ${shortList(behind.map(withReason))}`);
      printer.show(status);
      return false;
    },
    timedOut: () => `${name} is stored, but not loaded after ${timeout} s: ${status}`,
    goesOn: 'the value is stored, and "musterctl status" says if a proxy refuses it',
  });
}

function resultLines({ unused, machines }: Loading): string[] {
  if (unused !== null) return [`No proxy has checked or loaded it: ${unused}.`];
  return machines.map((entry) =>
    entry.state === 'loaded'
      ? `The proxy on ${nameOf(entry)} has loaded it.`
      : `The proxy on ${nameOf(entry)} gets it later: ${entry.reason}.`,
  );
}

function nameOf({ hostname, machine }: Entry): string {
  return hostname ?? machine.slice(0, 8);
}

function withReason(entry: Entry): string {
  return entry.reason === null ? nameOf(entry) : `${nameOf(entry)} (${entry.reason})`;
}
