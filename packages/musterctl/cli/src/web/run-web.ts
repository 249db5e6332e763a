import { createServer } from 'node:http';
import type { ApiClient } from '@muster/client/client';
import { untilAborted } from '@muster/core/runtime/signals';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { untilInterrupted } from '@muster/cli-base/progress/until-interrupted';
import { loopbackGuard, reverseProxyGuard } from './guards.ts';
import { handleWebRequest } from './handle-request.ts';
import { LoginLinks } from './links.ts';
import { listenOnPort, listenOnSocket } from './listen.ts';
import { webAssets } from './page-files.ts';
import { trustedUids } from './peer-user.ts';

export interface WebOptions {
  readonly readOnly?: boolean;
  readonly port?: number;
  /** The path of a unix socket to listen on instead of a port. */
  readonly listen?: string;
}

/** Serves the web page until Ctrl-C. It starts listening only after the API has responded once. */
export async function runWebServer(
  { terminal, environment }: CommandContext,
  client: ApiClient,
  { readOnly = false, port = 0, listen }: WebOptions,
): Promise<void> {
  const files = webAssets();
  const { role, project, logs } = await client.version();
  const canInspect = role === 'admin' || project !== undefined;
  const isForTeam = listen !== undefined;
  const links = new LoginLinks(Date.now);
  const site = {
    client,
    files,
    rights: { canInspect, canWrite: canInspect && !readOnly && !isForTeam, project, logs },
    links: isForTeam ? null : links,
    guard: isForTeam ? reverseProxyGuard : loopbackGuard(trustedUids(environment)),
  };
  const server = createServer((req, res) => void handleWebRequest(site, req, res));
  await untilInterrupted(async (signal) => {
    if (isForTeam) {
      await listenOnSocket(server, listen);
      terminal.print(`unix:${listen}`);
      if (canInspect)
        terminal.printError('Whoever reaches this socket can read unit files and journals.');
      if (logs !== undefined) terminal.printError('Whoever reaches this socket can read journals.');
    } else {
      const bound = await listenOnPort(server, port);
      const printLink = (): void =>
        terminal.print(`http://127.0.0.1:${bound}/#link=${links.create()}`);
      printLink();
      terminal.printError('The link works once. Enter: another one. Ctrl-C: the end.');
      process.stdin.on('data', (typed) => {
        if (typed.includes('\n')) printLink();
      });
      // Ignore read errors on standard input, which occur under nohup(1).
      process.stdin.on('error', () => {});
    }
    await untilAborted(signal);
  });
  process.stdin.destroy();
  server.close();
  server.closeAllConnections();
}
