import { hash } from 'node:crypto';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { messageOf } from '@muster/core/runtime/errors';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import type { StepReporter } from './host-steps.ts';
import type { InstallationFiles } from './installation-files.ts';
import type { PlannedHost } from './network.ts';
import { HostError } from './ssh-host.ts';
import type { MachineAddress } from './ufw.ts';

interface Sending {
  readonly source: Pick<InstallationFiles, 'filesFor'>;
  /** The addresses at which the hosts reach each other. */
  readonly addresses: readonly MachineAddress[];
  readonly step: StepReporter;
  readonly progress: TransferProgress;
}

interface PackageFile {
  readonly name: string;
  readonly content: Buffer;
  readonly sha256: string;
}

type Receiver = PlannedHost & { readonly unsent: Set<PackageFile> };

const parallelHosts = 8;

/** Uploads muster's files to one host of each architecture, which passes them on to the others. */
export async function sendFiles(hosts: readonly PlannedHost[], sending: Sending): Promise<void> {
  for (const [architecture, group] of Map.groupBy(hosts, (host) => host.architecture)) {
    const files = Array.from(sending.source.filesFor(architecture), ([name, content]) => ({
      name,
      content,
      sha256: hash('sha256', content),
    }));
    const receivers = await Promise.all(group.map((host) => prepareReceiver(host, files)));

    // A member is preferred, because its firewall would not admit a new host.
    const [first, ...others] = receivers.toSorted(
      (a, b) =>
        Number(a.member === null) - Number(b.member === null) || a.unsent.size - b.unsent.size,
    );
    if (first === undefined) continue;
    await upload(first, sending);

    const failures: string[] = [];
    await forEachLimited(others, parallelHosts, (receiver) =>
      copyOrUpload(first, receiver, sending).catch(
        (error: unknown) => void failures.push(messageOf(error)),
      ),
    );
    if (failures.length > 0) throw new CommandFailedError(failures.join('\n'));
  }
}

async function prepareReceiver(plan: PlannedHost, files: readonly PackageFile[]) {
  const lines: string[] = [];
  await plan.host.change('prepare-upload', {
    args: files.map(({ name, sha256 }) => `${name}=${sha256}`),
    onLine: (line) => void lines.push(line),
  });
  const unsent = files.filter(({ name }) => !lines.includes(`present=${name}`));
  return { ...plan, unsent: new Set(unsent) };
}

async function upload({ host, shown, unsent }: Receiver, { step, progress }: Sending) {
  if (unsent.size > 0) step(host, 'sending muster');
  for (const file of unsent) {
    await host.change('receive', {
      args: receiveArguments(file),
      input: file.content,
      onLine: showReceived(progress, `${shown}: sending ${file.name}`, file),
    });
  }
}

async function copyOrUpload(sender: PlannedHost, receiver: Receiver, sending: Sending) {
  const { host, unsent } = receiver;
  const [from, to] = [sender, receiver].map(
    ({ id }) => sending.addresses.find((machine) => machine.id === id)?.address,
  );
  if (unsent.size > 0 && from !== undefined && to !== undefined) {
    sending.step(host, `copying muster from ${sender.shown}`);
    try {
      for (const file of unsent) {
        await copy(file, { sender, receiver, from, to }, sending.progress);
        unsent.delete(file);
      }
    } catch (error) {
      if (!(error instanceof HostError)) throw error;
      sending.step(host, `the copy from ${from} to ${to} has failed, so this computer sends it`);
    }
  }
  await upload(receiver, sending);
}

/** The receiver listens, so that no host offers a file to whoever connects. */
async function copy(
  file: PackageFile,
  route: { sender: PlannedHost; receiver: PlannedHost; from: string; to: string },
  progress: TransferProgress,
): Promise<void> {
  const { sender, receiver, from, to } = route;
  const show = showReceived(progress, `${receiver.shown}: copying ${file.name}`, file);
  let sent: Promise<unknown> | undefined;
  const onLine = (line: string): void => {
    const port = /^port=(\d+)$/.exec(line)?.[1];
    if (port === undefined) return show(line);
    // Only the receiver's checksum says whether the copy has worked.
    sent ??= sender.host.read('send-file', { args: [file.name, from, to, port] }).catch(() => null);
  };
  try {
    await receiver.host.change('receive', { args: [...receiveArguments(file), to, from], onLine });
  } finally {
    await sent;
  }
}

function receiveArguments({ name, sha256, content }: PackageFile): string[] {
  return [name, sha256, `${content.length}`];
}

/** The host counts the bytes, because ssh takes megabytes before they have travelled. */
function showReceived(progress: TransferProgress, label: string, { content }: PackageFile) {
  const report = progress.startTransfer(label);
  return (line: string): void => {
    const bytes = /^received=(\d+)$/.exec(line)?.[1];
    if (bytes !== undefined) report({ bytes: Number(bytes), total: content.length });
  };
}
