import { spawn, spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from './fixture.ts';

const journald = '/lib/systemd/systemd-journald';

/** A separate journald for tests. No other program of this machine logs to it. */
export interface TestJournal {
  /** PATH with a `journalctl` that reads this journal. */
  readonly path: string;
  /** Logs messages of a unit in this order. Resolves when they can be read. */
  log(unit: string, messages: readonly string[]): Promise<void>;
  stop(): Promise<void>;
}

/** Returns why this machine cannot run a separate journald. null: it can. */
export function noJournalReason(): string | null {
  if (process.getuid?.() !== 0) return 'only root can start a journald';
  if (!existsSync(journald)) return `there is no ${journald}`;
  const { status } = spawnSync('unshare', ['--mount', 'true']);
  return status === 0 ? null : 'mount namespaces cannot be made here';
}

/**
 * Starts journald in a mount namespace with an empty /run, so that it does not use the host's
 * sockets.
 */
export async function startJournal(): Promise<TestJournal> {
  const root = mkdtempSync(join(tmpdir(), 'muster-journal-'));
  const files = join(root, 'files');
  const programs = join(root, 'bin');
  for (const directory of [files, programs]) mkdirSync(directory);
  writeFileSync(
    join(programs, 'journalctl'),
    `#!/bin/sh\nexec /usr/bin/journalctl --directory=${files} "$@"\n`,
  );
  chmodSync(join(programs, 'journalctl'), 0o755);
  const script = `mount -t tmpfs tmpfs /run && mkdir -p /run/log/journal /run/systemd/journal &&
mount --bind ${files} /run/log/journal && exec ${journald}`;
  const daemon = spawn('unshare', ['--mount', 'sh', '-c', script], { stdio: 'ignore' });
  const ended = new Promise((resolve) => daemon.once('exit', resolve));
  const path = `${programs}:/usr/bin:/bin`;
  const read = (unit: string): string =>
    spawnSync('journalctl', [`--unit=${unit}`, '--output=cat', '--quiet'], {
      env: { PATH: path },
    }).stdout.toString();
  const send = (unit: string, message: string): boolean => {
    const options = ['--target', `${daemon.pid}`, '--mount', 'logger', '--journald'];
    // With this field, journalctl shows a message of root among those of the unit.
    const input = `MESSAGE=${message}\nOBJECT_SYSTEMD_UNIT=${unit}\n`;
    return spawnSync('nsenter', options, { input }).status === 0;
  };
  const log = async (unit: string, messages: readonly string[]): Promise<void> => {
    for (const message of messages) {
      if (!send(unit, message)) throw new Error(`journald did not take ${JSON.stringify(message)}`);
    }
    const last = messages.at(-1) ?? '';
    await eventually(
      () => (read(unit).trimEnd().endsWith(last) ? true : null),
      () => read(unit),
    );
  };
  const stop = async (): Promise<void> => {
    daemon.kill();
    await ended;
    rmSync(root, { recursive: true });
  };
  // A message that arrives before journald is ready is logged without its sender.
  await eventually(
    () => (send('ready.service', 'ready') && read('ready.service') !== '' ? true : null),
    () => 'journald takes no message',
  ).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return { path, log, stop };
}
