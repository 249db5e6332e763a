import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream';
import type { Ran } from '@muster/lab/lab';

/** A `musterctl apply` that has its plan, and whose request to store it has not reached musterd. */
export interface HeldApply {
  /** Passes the request on. @returns the HTTP status of the answer; null: the connection broke */
  release(): Promise<number | null>;
  /** Sends SIGKILL to musterctl. */
  kill(): void;
  readonly ended: Promise<Ran>;
}

const musterctl = resolve(import.meta.dirname, '../../../../../dist/musterctl.cjs');

/**
 * Runs `musterctl apply --yes` through a proxy in front of musterd's socket. The writes of an apply
 * take less time than the start of a process, so a test could not aim at them otherwise.
 * @throws if musterctl ends before it asks to store a revision
 */
export async function holdApply(socket: string, args: readonly string[]): Promise<HeldApply> {
  const directory = mkdtempSync(join(tmpdir(), 'muster-apply-'));
  const path = join(directory, 'proxy.sock');
  const proxy = createServer().listen(path);
  await once(proxy, 'listening');
  const child = execFile(
    process.execPath,
    [musterctl, '--endpoint', `unix:${path}`, 'apply', '--yes', ...args],
    { maxBuffer: Infinity },
  );
  const output = { stdout: '', stderr: '' };
  child.stdout?.on('data', (text: string) => (output.stdout += text));
  child.stderr?.on('data', (text: string) => (output.stderr += text));
  const ended = once(child, 'close').then((): Ran => {
    proxy.close().closeAllConnections();
    rmSync(directory, { recursive: true, force: true });
    return { status: child.exitCode, ...output };
  });
  return new Promise((resolveHeld, reject) => {
    let wasHeld = false;
    proxy.on('request', (incoming, response) => {
      const release = (): Promise<number | null> => forward(socket, incoming, response);
      if (
        wasHeld ||
        incoming.method !== 'POST' ||
        !/\/revisions(?:\?|$)/.test(incoming.url ?? '')
      ) {
        void release();
        return;
      }
      wasHeld = true;
      resolveHeld({ release, kill: () => child.kill('SIGKILL'), ended });
    });
    ended.then((ran) => reject(new Error(`apply ended early: ${JSON.stringify(ran)}`)), reject);
  });
}

/** If either side breaks its connection, the other one sees that too. */
function forward(
  socketPath: string,
  incoming: IncomingMessage,
  response: ServerResponse,
): Promise<number | null> {
  return new Promise((answered) => {
    const { method, url: path, headers } = incoming;
    const outgoing = request({ socketPath, method, path, headers, agent: false }, (answer) => {
      answered(answer.statusCode ?? null);
      // musterctl may have ended meanwhile, and `pipeline` throws for a closed destination.
      if (response.destroyed) return void answer.destroy();
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
    });
    outgoing.on('error', () => {
      response.destroy();
      answered(null);
    });
    response.on('close', () => outgoing.destroy());
    incoming.pipe(outgoing);
  });
}
