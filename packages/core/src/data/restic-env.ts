import { InvalidInputError } from '../runtime/errors.ts';

/** The variables of a `restic.env`. No message quotes their values, which may be secrets. */
export type ResticVariables = Readonly<Record<string, string>>;

const singleQuoted = /'([^']*)'/;
const doubleQuoted = /"((?:[^"\\$`]|\\["\\$`])*)"/;
const unquoted = /([^\s'"\\$`;&|<>()]*)/;
const anyValue = [singleQuoted, doubleQuoted, unquoted].map(({ source }) => source).join('|');
const assignment = String.raw`(?:export[ \t]+)?([A-Za-z_]\w*)=(?:${anyValue})(?:[ \t]+(?:#.*)?)?`;
const statement = new RegExp(String.raw`[ \t]*(?:${assignment}|#.*)?\n`, 'gy');

/**
 * Reads assignments as a shell would, because people also load the file there to run restic.
 * @throws {InvalidInputError} for a line that a shell would expand or run
 */
export function parseResticEnv(content: string): ResticVariables {
  const text = `${content.replace(/^\uFEFF/, '').replaceAll('\r\n', '\n')}\n`;
  if (text.includes('\0')) throw new InvalidInputError('the file has a NUL byte: save it as UTF-8');
  const variables: Record<string, string> = {};
  let end = 0;
  for (const [whole, name, single, double, plain = ''] of text.matchAll(statement)) {
    end += whole.length;
    if (name !== undefined) variables[name] = single ?? double?.replace(/\\(.)/g, '$1') ?? plain;
  }
  if (end === text.length) return variables;
  const line = text.slice(0, end).split('\n').length;
  throw new InvalidInputError(
    `line ${line} is no plain assignment: write NAME='value', without variables or commands`,
  );
}

/** Returns a text that a shell, systemd's `EnvironmentFile=` and `parseResticEnv` read alike. */
export function formatResticEnv(variables: ResticVariables): string {
  const quote = (value: string): string =>
    value.includes("'") ? `"${value.replace(/["\\$`]/g, '\\$&')}"` : `'${value}'`;
  return Object.entries(variables)
    .map(([name, value]) => `${name}=${quote(value)}\n`)
    .join('');
}

/** Returns the repository without a login and final slashes, so that it can be shown and compared. */
export function resticLocationOf({ RESTIC_REPOSITORY = '' }: ResticVariables): string {
  return RESTIC_REPOSITORY.replace(/(https?:\/\/).*@/, '$1').replace(/(?<!:)\/+$/, '');
}

const neededByBackend: Readonly<Record<string, readonly string[]>> = {
  s3: ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'],
  sftp: ['SFTP_KEY', 'SFTP_HOST_KEY'],
};

/** @throws {InvalidInputError} unless the variables alone can open a remote repository */
export function assertBackupStorageVariables(variables: ResticVariables): void {
  const problem = storageProblem(variables) ?? sftpProblem(variables);
  if (problem !== null) throw new InvalidInputError(problem);
}

function storageProblem(variables: ResticVariables): string | null {
  const { RESTIC_PASSWORD: password, ...others } = variables;
  const indirect = Object.keys(others).find((name) => /^RESTIC_(PASSWORD|REPOSITORY)_/.test(name));
  if (indirect !== undefined)
    return `${indirect}= would not work on the servers: write the value itself into the file`;
  const [, backend = 'local'] = /^([a-z0-9]+):/.exec(resticLocationOf(variables)) ?? [];
  const needed = ['RESTIC_REPOSITORY', 'RESTIC_PASSWORD', ...(neededByBackend[backend] ?? [])];
  const missing = needed.filter((name) => !variables[name]);
  if (missing.length > 0) return `the file lacks ${missing.join('= and ')}=`;
  if (backend === 'local')
    return 'RESTIC_REPOSITORY= is a directory, which new servers would not have: use remote storage, such as s3:… or sftp:…';
  const [shared] = Object.entries(others).filter(
    ([, value]) => value === password || value.includes(`:${password}@`),
  );
  if (shared === undefined) return null;
  return `RESTIC_PASSWORD= is also in ${shared[0]}=, which workers get: choose a password of its own`;
}

function sftpProblem({ SFTP_KEY, SFTP_HOST_KEY = '' }: ResticVariables): string | null {
  if (SFTP_KEY === undefined) return null;
  if (!SFTP_KEY.includes('PRIVATE KEY-----\n'))
    return 'SFTP_KEY= needs all lines of a private key; SFTP_KEY_FILE= takes its path';
  if (!/(?:ssh|ecdsa)-\S+ AAAA/.test(SFTP_HOST_KEY))
    return 'SFTP_HOST_KEY= needs the public key of the server, as "ssh-keyscan HOST" prints it';
  return null;
}

/** Problems also reach readers and webhooks, so the URLs in restic's errors lose logins and queries. */
export function withoutUrlSecrets(text: string): string {
  return text.replace(/:\/\/\S*@/g, '://').replace(/(:\/\/[^\s?]*)\?[^\s"]*/g, '$1');
}
