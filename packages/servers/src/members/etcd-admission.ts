import { createApiClient } from '@muster/client/client';
import { messageOf } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ports, serviceUrl, tlsPaths } from '@muster/host/config/membership';
import { readApiTls } from '@muster/host/config/tls-files';
import { serverName } from '@muster/trust/names';

const requestMs = 2000;

interface Admission {
  readonly isMember: boolean;
  /** The address at which the server sees this machine. */
  readonly address: string;
}

/** Shows this machine's certificate to a server, whose firewall then lets it reach etcd. */
export async function requestEtcdAdmission(state: string, server: string): Promise<Admission> {
  const tls = { ...(await readApiTls(tlsPaths(state, 'api'))), servername: serverName };
  const endpoint = serviceUrl(server, 'api');
  // The client's own timeout begins only with the connection, which a dead server never accepts.
  const signal = AbortSignal.timeout(requestMs);
  return createApiClient({ endpoint, user: 'musterd', tls })
    .admitToEtcd(signal)
    .catch((cause: unknown) => {
      throw signal.aborted ? new Error(`${endpoint} does not answer in time`, { cause }) : cause;
    });
}

export interface EtcdAdmissionOptions extends ClockAndLog {
  readonly request: (server: string) => Promise<Admission>;
  readonly servers: () => readonly string[];
  readonly ownAddresses: () => readonly string[];
  readonly isPortClosed: () => boolean;
  readonly isCutOff: () => boolean;
  /** Is called if the cluster has revoked this machine, which etcd cannot say through a closed port. */
  readonly onDenied: () => void;
  /** Gets the reason why the closed port may keep this machine out, and null when that is over. */
  readonly onLockout: (reason: string | null) => void;
}

/** A new address has to be noticed well within a lease. */
export const admissionCheckMs = 1000;
const retryMs = 10_000;
/** A server keeps an admission for ten minutes, but forgets it when its musterd restarts. */
const renewMs = 60_000;

/** How long a machine waits in each state before it asks the servers again. Null: it does not ask. */
const pauseMsByState = {
  /** etcd answers, and needs no admission: its port is open, or the servers know this address. */
  connected: null,
  /** etcd should answer, but does not. The port may have been closed, or this machine revoked. */
  disconnected: retryMs,
  /** The machine needs an admission, etcd does not answer, and no server has answered since. */
  lockedOut: 0,
  /** The machine needs an admission, and a server has yet to answer, or etcd is still silent. */
  awaitingAdmission: retryMs,
  /** etcd and all servers answer, but the admission expires, as it does behind NAT. */
  admittedForNow: renewMs,
} as const;

type AccessState = keyof typeof pauseMsByState;

/**
 * Keeps etcd's port open to this machine. The servers know the addresses that it has recorded in
 * etcd, so it has to ask them only at a new address, and regularly from behind NAT.
 */
export class EtcdAdmissionKeeper {
  readonly #options: EtcdAdmissionOptions;
  /** The own addresses and the servers at the last check, or '' if the port was open. */
  #addresses: string | null = null;
  #pauseBeganAt = 0;
  /** The servers that have answered the last request. A loss of etcd outdates their answers. */
  #answeredBy: 'none' | 'some' | 'all' = 'none';
  /** Whether the servers see this machine at one of its own addresses. */
  #isSeenAtOwnAddress = false;
  #cutOffSince: number | null = null;
  #reportedLockout: string | null = null;

  constructor(options: EtcdAdmissionOptions) {
    this.#options = options;
  }

  /** Asks the servers if that is due. Never rejects. */
  async check(): Promise<void> {
    const { clock } = this.#options;
    this.#noteConnection();
    const haveAddressesChanged = this.#noteAddresses();
    const pauseMs = pauseMsByState[this.#state()];
    const now = clock.monotonic();
    if (pauseMs === null) this.#pauseBeganAt = now;
    else if (haveAddressesChanged || now - this.#pauseBeganAt >= pauseMs) await this.#ask();
  }

  #state(): AccessState {
    const { isPortClosed, isCutOff } = this.#options;
    const needsAdmission = isPortClosed() && !this.#isSeenAtOwnAddress;
    if (!needsAdmission) return isCutOff() ? 'disconnected' : 'connected';
    if (isCutOff()) return this.#answeredBy === 'none' ? 'lockedOut' : 'awaitingAdmission';
    return this.#answeredBy === 'all' ? 'admittedForNow' : 'awaitingAdmission';
  }

  #noteConnection(): void {
    const { clock, isCutOff } = this.#options;
    if (!isCutOff()) {
      this.#cutOffSince = null;
      this.#reportLockout(null);
    } else if (this.#cutOffSince === null) {
      this.#cutOffSince = clock.monotonic();
      // A machine behind NAT cannot see its address change, and only notices the loss of etcd.
      this.#answeredBy = 'none';
    }
  }

  /** @returns whether the addresses have changed, or the port has been closed or opened */
  #noteAddresses(): boolean {
    const { servers, ownAddresses, isPortClosed } = this.#options;
    const addresses = isPortClosed() ? [...ownAddresses(), ...servers()].join() : '';
    if (addresses === this.#addresses) return false;
    this.#addresses = addresses;
    this.#isSeenAtOwnAddress = false;
    return true;
  }

  async #ask(): Promise<void> {
    const { clock, request, servers, ownAddresses, isCutOff, onDenied } = this.#options;
    const results = await Promise.allSettled(servers().map(request));
    const answers = results.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
    const admissions = answers.filter(({ isMember }) => isMember);
    this.#pauseBeganAt = clock.monotonic();
    this.#answeredBy =
      answers.length === results.length ? 'all' : answers.length > 0 ? 'some' : 'none';
    if (admissions.length > 0) {
      const own = ownAddresses();
      this.#isSeenAtOwnAddress = admissions.every(({ address }) => own.includes(address));
      return this.#reportLockout(null);
    }
    if (!isCutOff()) return;
    if (answers.length > 0) {
      onDenied();
      // The refusal replaces any earlier reason, and this call brings it into the status line.
      this.#reportedLockout = null;
      return this.#options.onLockout(null);
    }
    // A busy server may answer late, and still admit this machine.
    if (clock.monotonic() - (this.#cutOffSince ?? Infinity) < retryMs) return;
    const failure = results.find((each) => each.status === 'rejected');
    this.#reportLockout(
      `a firewall that closes etcd's port ${ports.etcd} admits a new address only through port ${ports.api}, where no server has accepted this machine (${messageOf(failure?.reason)})`,
    );
  }

  #reportLockout(reason: string | null): void {
    const { log, isPortClosed, onLockout } = this.#options;
    if (reason === this.#reportedLockout) return;
    if (reason !== null && this.#reportedLockout === null)
      log[isPortClosed() ? 'warn' : 'info']({}, reason);
    this.#reportedLockout = reason;
    onLockout(isPortClosed() ? reason : null);
  }
}
