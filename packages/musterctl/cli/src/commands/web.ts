import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { WebOptions } from '../web/run-web.ts';

/** The size of `sun_path` on macOS without the final NUL. Node would truncate a longer path. */
const maxSocketPathBytes = 103;

export function defineWebVerb(verb: Command, context: CommandContext): void {
  verb
    .description('serve the web UI, which shows the cluster in a browser')
    .option('--read-only', 'show no buttons that change anything')
    .option('--port <number>', 'port on 127.0.0.1, for ssh -L (default: any free one)', parsePort)
    .addOption(
      new Option('--listen <unix:path>', 'for a reverse proxy: read-only, and without a link')
        .argParser(parseSocket)
        .conflicts('port'),
    )
    .action(async (options: WebOptions) => {
      // The web server is loaded on demand, so that other verbs start no slower.
      const { runWebServer } = await import('../web/run-web.ts');
      await runWebServer(context, context.connect(), options);
    });
}

function parsePort(text: string): number {
  if (/^[1-9]\d{0,4}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new InvalidArgumentError('It must be a number from 1 to 65535.');
}

function parseSocket(text: string): string {
  const path = /^unix:(?:\/\/)?(\/.+)$/.exec(text)?.[1];
  if (path === undefined) {
    throw new InvalidArgumentError(
      'It must be unix:/PATH, because the page has no login: put a reverse proxy in front of it.',
    );
  }
  if (Buffer.byteLength(path) <= maxSocketPathBytes) return path;
  throw new InvalidArgumentError(`The path must be at most ${maxSocketPathBytes} bytes long.`);
}
