import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { escapeControls } from '@muster/core/text/printable';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { GitLogin } from './git.ts';

export interface TokenOptions {
  readonly tokenFile?: string;
  readonly tokenUser?: string;
}

/** Bitbucket's access tokens need this name. Most other hosts accept any. */
const defaultUser = 'x-token-auth';

/** The helper reads the file itself, so the token is in no argument and in no variable. */
const credentialHelper = String.raw`!answer() {
  test "$1" = get || return 0
  printf 'username=%s\npassword=' "$MUSTER_GIT_USER"
  tr -d ' \t\r\n' <"$MUSTER_GIT_TOKEN_FILE"
  echo
}; answer`;

/**
 * Returns the only server that may get the token.
 * @throws {UsageError} if others could read the token on its way, or the URL has a login of its own
 */
export function tokenOriginOf(url: string): string {
  const parsed = URL.canParse(url) ? new URL(url) : null;
  const isLoopback = /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(parsed?.hostname ?? '');
  if (parsed?.protocol !== 'https:' && !(parsed?.protocol === 'http:' && isLoopback))
    throw new UsageError('a token needs a URL that begins with https://');
  if (parsed.username !== '' || parsed.password !== '')
    throw new UsageError(
      'with a token, remove the login and its "@" from the URL: --token-user gives a user name',
    );
  return parsed.origin;
}

/** Returns the settings with which git logs in with `--token-file`, or undefined without it. */
export function tokenLogin(options: TokenOptions & { readonly url: string }): GitLogin | undefined {
  const { url, tokenFile, tokenUser } = options;
  if (tokenFile === undefined) {
    if (tokenUser !== undefined) throw new UsageError('--token-user needs --token-file');
    return undefined;
  }
  const origin = tokenOriginOf(url);
  return {
    secret: readToken(tokenFile),
    settings: [
      // This turns off the user's helpers, which would store the token.
      'credential.helper=',
      `credential.${origin}.helper=${credentialHelper}`,
      // Whether a login is passed on after a redirect would depend on the versions of git and curl.
      'http.followRedirects=false',
    ],
    env: { MUSTER_GIT_USER: tokenUser ?? defaultUser, MUSTER_GIT_TOKEN_FILE: resolve(tokenFile) },
  };
}

function readToken(file: string): string {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (cause) {
    // The message does not name the file, because the token may have been given in its place.
    const message = `the file of --token-file cannot be read: ${describeFsError(cause).text}`;
    throw new CommandFailedError(escapeControls(message));
  }
  const token = /^[ \t\r\n]*([!-~]+)[ \t\r\n]*$/.exec(text)?.[1];
  if (token !== undefined) return token;
  throw new CommandFailedError(
    'the token must be one word of ASCII, without a byte order mark: store only the token in its secret or file',
  );
}
