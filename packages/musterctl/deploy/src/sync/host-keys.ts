import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import { confirm } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import type { Terminal } from '@muster/cli-base/output/terminal';

export interface SshServer {
  readonly host: string;
  readonly port: string;
}

const sshUrl = /^ssh:\/\/(?:[^@/:]+@)?(\w[\w.-]*|\[[\da-f:.]+\])(?::(\d{1,5}))?\/./i;
const scpAddress = /^(?:\w[^@/:]*@)?(\w[\w.-]*|\[[\da-f:.]+\]):(?!\/\/|:)./i;

/**
 * Returns the ssh server of a repository, or null if git reaches it without ssh.
 * @throws {UsageError} if a unit on another machine cannot use the URL
 */
export function sshServerOf(url: string): SshServer | null {
  const [, host, port = '22'] = sshUrl.exec(url) ?? scpAddress.exec(url) ?? [];
  if (host !== undefined) return { host: host.replace(/[[\]]/g, '').toLowerCase(), port };
  if (/^\w+:\/\/[^/]*@/.test(url))
    throw new UsageError(
      'a login in the URL would be written into a unit file: name the repository\'s ssh URL, such as git@example.org:team/shop.git, and the cluster makes a key for it. For https, remove the login and its "@", and say --token',
    );
  if (/^(?:https?|git|file):\/\/./.test(url)) return null;
  throw new UsageError(
    'the servers fetch the repository, so it needs a URL such as git@example.org:team/shop.git, which "git remote -v" shows',
  );
}

/**
 * Returns the text of a known_hosts file with the server's keys, after the user has confirmed them.
 * @param options - with `update`, the keys that the file has for this server are replaced
 */
export async function withHostKeys(
  knownHosts: string,
  server: SshServer,
  terminal: Terminal,
  options: ConfirmOptions & { readonly update?: boolean },
): Promise<string> {
  const name = server.port === '22' ? server.host : `[${server.host}]:${server.port}`;
  const lines = knownHosts.split(/\r?\n/).filter(Boolean);
  const others = lines.filter((line) => !line.split(/[\s,]/).includes(name));
  if (others.length < lines.length && !options.update) return knownHosts;

  const keys = scanHostKeys(server, name);
  const scanned = keys.map(({ type, key }) => `${name} ${type} ${key}`);
  if (scanned.some((line) => !lines.includes(line))) {
    terminal.print(`${name} has these host keys:`);
    for (const { type, key } of keys) terminal.print(`  ${fingerprintOf(key)}  ${type}`);
    await confirm(terminal, options, 'Are they the ones that its operator publishes?');
  }
  return `${[...others, ...scanned].join('\n')}\n`;
}

/** Takes the keys of all types, because the machines' ssh may prefer another one than this ssh. */
function scanHostKeys({ host, port }: SshServer, name: string): { type: string; key: string }[] {
  const scan = spawnSync('ssh-keyscan', ['-T', '10', '-p', port, host], { encoding: 'utf8' });
  if (scan.error !== undefined)
    throw new CommandFailedError("ssh-keyscan cannot be run: install OpenSSH's client");
  const found = [...scan.stdout.matchAll(/^[^#\s]+ ([\w@.-]+) ([\w+/=]+)\r?$/gm)];
  if (found.length === 0)
    throw new CommandFailedError(
      `${host} does not answer ssh on port ${port}: use its real name and port, as in ssh://git@HOST:PORT/PATH, and no alias of ~/.ssh/config. If only the servers reach it, write the line "${name} TYPE KEY" into sync/known_hosts`,
    );
  return found
    .map(([, type = '', key = '']) => ({ type, key }))
    .sort((a, b) => (a.type < b.type ? -1 : 1));
}

function fingerprintOf(key: string): string {
  return `SHA256:${hash('sha256', Buffer.from(key, 'base64'), 'base64').replace(/=+$/, '')}`;
}
