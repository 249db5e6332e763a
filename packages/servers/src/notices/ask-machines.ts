import { setMaxListeners } from 'node:events';
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import type { PeerCertificate } from 'node:tls';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { TlsMaterial } from '@muster/control/common/peers';
import { generationFromSerial } from '@muster/core/model/access';
import type { MachineRole } from '@muster/core/model/access';
import { restoreNoticeOutcomes } from '@muster/core/recovery/notice';
import type {
  RestoreNoticeOutcome,
  SignedRestoreNotice,
  LocalEtcdReport,
} from '@muster/core/recovery/notice';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { linkSignals } from '@muster/core/runtime/signals';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields } from '@muster/core/text/json-fields';
import { parseServerHealth } from '@muster/registry/members/roster';
import { sharedMachineTlsName, serverUrl } from '@muster/trust/names';
import { readMachineAddresses } from './known-machines.ts';
import { readSignedNotice } from './notice-files.ts';
import type { VerifiedNotice } from './notice-files.ts';
import { readRevocations } from './revocation-file.ts';
import { verifyRestoreNotice } from './signed-notice.ts';

/** The responding machine, according to its certificate, which may have been revoked. */
interface Callee {
  readonly machine: string;
  readonly role: MachineRole;
  readonly generation: number;
}

export interface VerifiedEtcdReport extends Omit<LocalEtcdReport, 'notice'>, Callee {
  /** The machine's restore notice. Null if it has none, or if the signature is invalid. */
  readonly notice: VerifiedNotice | null;
}

export interface MachineCallOptions {
  /** A server's certificate and key, and the API's CA, as PEM. */
  readonly tls: TlsMaterial;
  /** The timeout of the request to one machine. */
  readonly limitMs: number;
  readonly signal?: AbortSignal;
  /** The API port. It defaults to the one that all machines of a cluster use. */
  readonly port?: number;
}

export const maxConcurrentCalls = 128;

/**
 * Asks machines for the state of the etcd store that they use. Never rejects.
 * @returns the report by address, or null if a machine does not respond
 */
export async function fetchEtcdReports(
  options: MachineCallOptions & { readonly addresses: readonly string[] },
): Promise<ReadonlyMap<string, VerifiedEtcdReport | null>> {
  const answers = new Map<string, VerifiedEtcdReport | null>();
  for (const address of options.addresses) answers.set(address, null);
  await forEachLimited([...answers.keys()], maxConcurrentCalls, async (address) => {
    answers.set(address, await fetchEtcdReport(address, options));
  });
  return answers;
}

/** Asks one machine for the state of its store. Returns null if it does not respond or refuses. */
export async function fetchEtcdReport(
  address: string,
  options: MachineCallOptions,
): Promise<VerifiedEtcdReport | null> {
  let callee: Callee | undefined;
  using call = callSignal(options);
  try {
    const client = clientFor(address, options, (found) => (callee = found));
    const text = await client.localStore(call.signal);
    if (callee === undefined) return null;
    const known = callee;
    const parsed = parseRecord(text, (f) => readReport(f, known, options.tls.ca));
    return parsed.type === 'parsed' ? parsed.record : null;
  } catch {
    return null;
  }
}

/** Sends a restore notice. Returns null if the machine does not respond or rejects the request. */
export async function sendRestoreNotice(
  address: string,
  notice: SignedRestoreNotice,
  options: MachineCallOptions,
): Promise<RestoreNoticeOutcome | null> {
  using call = callSignal(options);
  try {
    const text = await clientFor(address, options).sendNotice(notice, call.signal);
    const parsed = parseRecord(text, (f) => f.oneOf('outcome', restoreNoticeOutcomes));
    return parsed.type === 'parsed' ? parsed.record : null;
  } catch {
    return null;
  }
}

function callSignal({ limitMs, signal }: MachineCallOptions): ReturnType<typeof linkSignals> {
  // Each of up to `maxConcurrentCalls` calls listens to the caller's signal until it has ended.
  if (signal !== undefined) setMaxListeners(0, signal);
  return linkSignals([AbortSignal.timeout(limitMs), signal]);
}

/** Accepts the certificate of any machine of the cluster (not of a user), as addresses change. */
function clientFor(
  address: string,
  { tls, port }: MachineCallOptions,
  onCallee?: (callee: Callee) => void,
): ApiClient {
  const check = (_: string, cert: PeerCertificate): Error | undefined => {
    const { CN, OU } = cert.subject;
    const role = OU === 'server' ? 'server' : 'worker';
    const error = checkServerIdentity(sharedMachineTlsName, cert);
    const generation = generationFromSerial(cert.serialNumber);
    if (error === undefined) onCallee?.({ machine: String(CN), role, generation });
    return error;
  };
  return createApiClient({
    endpoint: serverUrl(address, port),
    user: 'musterd',
    tls: { ...tls, servername: sharedMachineTlsName, checkServerIdentity: check },
  });
}

function readReport(f: JsonFields, callee: Callee, ca: string): VerifiedEtcdReport {
  const part = <T>(name: string, read: (fields: JsonFields) => T): T | null =>
    f.isNull(name) ? null : read(f.object(name));
  const signed = part('notice', readSignedNotice);
  const notice = signed && verifyRestoreNotice(signed, ca);
  const machines = readMachineAddresses(f);
  const isServer = callee.role === 'server';
  return {
    ...callee,
    cluster: f.textOrNull('cluster'),
    restore: part('restore', (r) => ({
      id: r.text('id'),
      firstRevision: r.count('firstRevision'),
    })),
    notice: signed && notice && { ...notice, signed },
    revision: f.count('revision'),
    isStoreWorking: f.flag('isStoreWorking'),
    ...(f.has('isCallerRevoked') && { isCallerRevoked: f.flag('isCallerRevoked') }),
    servers: f.listOfTexts('servers').filter((address) => isIP(address) !== 0),
    machines: machines.filter(({ address }) => isIP(address) !== 0),
    ...(f.has('revocations') && { revocations: readRevocations(f) }),
    health: isServer ? part('health', parseServerHealth) : null,
    data: isServer
      ? part('data', (d) => ({
          revision: d.count('revision'),
          raftTerm: d.count('raftTerm'),
          raftIndex: d.count('raftIndex'),
        }))
      : null,
  };
}
