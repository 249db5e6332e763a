import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { EncryptionBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';

/** The leader ends each stage after a minute, and a new leader begins that minute again. */
const stageWaitMs = 150_000;

const activities = {
  on: {
    off: 'Beginning',
    accept: 'Testing the tunnel between all machines',
    send: 'Moving the traffic into the tunnel',
    require: 'Shutting out clear text',
  },
  off: {
    require: 'Beginning',
    send: 'Admitting clear text',
    accept: 'Moving the traffic out of the tunnel',
    off: 'Removing the tunnel',
  },
};

/** Turns encryption on or off, and follows the stages. @throws {CommandFailedError} */
export async function setEncryption(context: CommandContext, isOn: boolean): Promise<void> {
  const wanted = isOn ? 'on' : 'off';
  const encryption = await followSwitch(context, isOn);
  const { refusal, problems, state, waitingFor } = encryption;
  if (refusal.length > 0) fail('encryption stays off, and no traffic was changed', refusal);
  if (encryption.isOn !== isOn)
    fail(`the setting was changed meanwhile: ${encryptionLine(encryption)}`);
  await context.printResult(encryption, encryptionLine(encryption));
  if (state !== wanted)
    fail('the setting is stored, but the leader has not finished: see musterctl status', problems);
  if (problems.length > 0) fail(`encryption is ${wanted}, but some machines fail`, problems);
  if (waitingFor.length > 0)
    fail(`encryption is ${wanted}, but musterd does not react on ${shortList(waitingFor)}`);
}

export function encryptionLine({ isOn, state, origin, refusal }: EncryptionBody): string {
  const verb = refusal.length > 0 ? 'refused to' : 'set by';
  const progress = state === 'on' || state === 'off' ? '' : ', still switching';
  return escapeControls(`encryption=${isOn ? 'on' : 'off'} (${verb} ${origin?.by}${progress})`);
}

async function followSwitch({ connect, terminal }: CommandContext, isOn: boolean) {
  const client = connect();
  const wanted = isOn ? 'on' : 'off';
  let latest = await client.setEncryption({ isOn });
  if (!isOn && latest.unattended.length > 0)
    terminal.printError(
      `warning: musterd does not answer on ${escapeControls(shortList(latest.unattended))}, so units there will be cut off until it is back. The switch may take two minutes.`,
    );
  let deadline = performance.now() + stageWaitMs;
  while (latest.isOn === isOn && performance.now() < deadline) {
    const { state, stage, waitingFor, revision } = latest;
    if (state === wanted && waitingFor.length === 0) break;
    const machines = waitingFor.length > 0 ? `: waiting for ${shortList(waitingFor)}` : '';
    terminal.progress(escapeControls(`${activities[wanted][stage]}${machines}`));
    await sleep(250);
    const next = await client.encryption().catch(nullIfUnavailable);
    // Another server may answer, and be behind.
    if (next === null || next.revision < revision) continue;
    if (next.stage !== stage) deadline = performance.now() + stageWaitMs;
    latest = next;
  }
  return latest;
}

/** The switch goes on while the musterd that was asked restarts. */
function nullIfUnavailable(error: unknown): null {
  if (error instanceof UnreachableError || (error instanceof ApiError && error.status === 503))
    return null;
  throw error;
}

function fail(headline: string, reasons: readonly string[] = []): never {
  throw new CommandFailedError([headline, ...reasons].map(escapeControls).join('\n  '));
}
