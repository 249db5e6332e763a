import type { TlsMaterial } from '@muster/control/common/peers';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { readFileWithSizeLimit } from '../runtime/read-file.ts';
import type { ApiTlsPaths, EtcdTls } from './config-model.ts';

export async function readApiTls({ ca, cert, key }: ApiTlsPaths): Promise<TlsMaterial> {
  return { ca: await readPem(ca), cert: await readPem(cert), key: await readPem(key) };
}

export async function readEtcdTls(
  paths: EtcdTls,
): Promise<{ ca: Buffer; cert?: Buffer; key?: Buffer }> {
  const ca = Buffer.from(await readPem(paths.ca));
  if (paths.client === null) return { ca };
  const [cert, key] = await Promise.all([readPem(paths.client.cert), readPem(paths.client.key)]);
  return { ca, cert: Buffer.from(cert), key: Buffer.from(key) };
}

/** Reads a PEM file. It decodes UTF-16, which PowerShell writes and OpenSSL cannot read. */
async function readPem(path: string): Promise<string> {
  return decodeLeniently(await readFileWithSizeLimit(path));
}
