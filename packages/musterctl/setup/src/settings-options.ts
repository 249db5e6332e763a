import { X509Certificate } from 'node:crypto';
import { InvalidArgumentError, Option } from 'commander';
import { notifyFormats } from '@muster/core/model/notify';
import { isAcmeDirectoryUrl, letsEncryptStaging } from '@muster/core/options/routing';
import { succeeds } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { parseUpdateWindow } from '@muster/core/updates/window';
import { UsageError } from '@muster/cli-base/args/errors';
import { readSecret, readSecretUrl } from '@muster/cli-base/args/read-secret';
import { readResticEnv } from './read-restic-env.ts';
import type { ResticEnv } from './read-restic-env.ts';

/** The flags of `musterctl setup` that choose settings of the cluster, as the user gave them. */
export interface SetupSettingFlags {
  readonly certificates?: string;
  readonly acmeRoot?: string;
  readonly backup?: string;
  readonly webhook?: string;
  readonly webhookFormat?: string;
  readonly updates?: string;
  readonly encryption?: boolean;
}

/** The settings that the user has named, with the contents of their files. */
export interface WantedSettings {
  readonly certificates?: { readonly authority: string; readonly root: string | undefined };
  readonly backup?: ResticEnv;
  readonly webhook?: { readonly url: string; readonly format: string | undefined };
  readonly updateWindow?: string;
  /** False for `--no-encryption`, which leaves a cluster that encrypts already as it is. */
  readonly encrypts?: boolean;
  /** The cluster encrypts already, and hosts join it. */
  readonly extendsEncryption?: true;
}

export function setupSettingFlags(): Option[] {
  return [
    new Option(
      '--certificates <ca>',
      'letsencrypt, letsencrypt-staging, internal, or the URL of an ACME directory',
    ).argParser(parseAuthority),
    new Option('--acme-root <file>', "the root certificate of a private CA's own server"),
    new Option('--backup <file>', 'a restic.env that names the storage for all backups'),
    new Option('--webhook <file>', 'a file with the URL that gets alerts'),
    new Option('--webhook-format <format>', 'of the alerts').choices(notifyFormats),
    new Option(
      '--updates <window>',
      'install OS updates in this window, such as 02:00/4h',
    ).argParser(parseWindow),
    new Option('--encryption', 'encrypt the traffic between the machines with WireGuard'),
    new Option('--no-encryption', 'choose clear text between machines, also on public addresses'),
  ];
}

/** Reads and checks the files before any host is contacted. @throws {UsageError} */
export async function readWantedSettings(options: SetupSettingFlags): Promise<WantedSettings> {
  const {
    certificates: authority,
    acmeRoot,
    backup,
    webhook,
    webhookFormat: format,
    updates,
  } = options;
  if (acmeRoot !== undefined && authority?.startsWith('https:') !== true)
    throw new UsageError("--acme-root needs --certificates with the URL of the CA's directory");
  if (format !== undefined && webhook === undefined)
    throw new UsageError('--webhook-format needs --webhook');
  if ([acmeRoot, backup, webhook].filter((file) => file === '-').length > 1)
    throw new UsageError('only one option can read standard input: name files for the others');
  const root = acmeRoot === undefined ? undefined : await readRoot(acmeRoot);
  return {
    ...(authority !== undefined && { certificates: { authority, root } }),
    ...(backup !== undefined && { backup: await readResticEnv(backup) }),
    ...(webhook !== undefined && { webhook: { url: await readWebhook(webhook), format } }),
    ...(updates !== undefined && { updateWindow: updates }),
    ...(options.encryption !== undefined && { encrypts: options.encryption }),
  };
}

function parseAuthority(text: string): string {
  if (text === 'letsencrypt-staging') return letsEncryptStaging;
  if (text === 'letsencrypt' || text === 'internal' || isAcmeDirectoryUrl(text)) return text;
  throw new InvalidArgumentError(
    'It must be letsencrypt, letsencrypt-staging, internal, or the https:// URL of an ACME directory.',
  );
}

function parseWindow(text: string): string {
  const window = parseUpdateWindow(text);
  if (typeof window === 'string') throw new InvalidArgumentError(window);
  return text;
}

async function readRoot(file: string): Promise<string> {
  const pem = decodeLeniently(await readSecret('--acme-root', file));
  if (succeeds(() => new X509Certificate(pem)) && !pem.includes('PRIVATE KEY')) return pem;
  throw new UsageError(`${file} must have a certificate in the format PEM, and no private key`);
}

async function readWebhook(file: string): Promise<string> {
  const url = await readSecretUrl('--webhook', file);
  if (/^https?:\/\/\S+$/i.test(url) && URL.canParse(url)) return url;
  throw new UsageError(
    `${file} must have one URL that begins with https:// or http://, and nothing else`,
  );
}
