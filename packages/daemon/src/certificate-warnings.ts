import type { Clock } from '@muster/core';
import { checkCertificates, hostOf, publishedUrl, readAddress } from '@muster/host';
import type { CertificateReport, Config } from '@muster/host';
import type { DaemonLog } from '@muster/telemetry';
import { showListenAddress } from './daemon-api.ts';
import type { RunningConfig } from './reload/reload.ts';

interface Parts {
  readonly clock: Clock;
  readonly log: DaemonLog;
}

/**
 * Checks the configured certificates, including whether one covers the address that this machine
 * publishes. It works before musterd listens.
 */
export async function checkConfiguredCertificates(config: Config): Promise<CertificateReport> {
  const listen = config.api.listen.map(showListenAddress);
  const url = publishedUrl(listen, await readAddress(config.machine.address), true);
  return checkCertificates(config, { host: certifiedHost(config, url), now: Date.now() });
}

/** Members know each other by their machine-ids, so their certificates need no address. */
function certifiedHost({ membership }: Config, url: string | null): string | null {
  return url === null || membership !== undefined ? null : hostOf(url);
}

/**
 * Logs problems of certificates. musterd starts anyway, because units do not need certificates, and
 * an update must not stop a machine whose certificate was already wrong.
 */
export function logCertificates({ faults, warnings }: CertificateReport, log: DaemonLog): void {
  for (const problem of faults) {
    log.warn({ problem }, 'a certificate is wrong: machines or etcd refuse each other');
  }
  for (const problem of warnings) log.warn({ problem }, 'a certificate has to be renewed');
}

/** Checks the certificates that musterd uses, and logs problems. Never rejects. */
export async function warnOfCertificates(
  { config, machine }: RunningConfig,
  { clock, log }: Parts,
): Promise<void> {
  const host = certifiedHost(config, machine.apiUrl);
  logCertificates(await checkCertificates(config, { host, now: clock.now() }), log);
}

const everyMs = 24 * 3_600_000;

/**
 * Repeats the check once a day, because certificates expire while musterd runs. Ends with the
 * signal.
 */
export async function watchCertificates(
  running: RunningConfig,
  parts: Parts,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    await parts.clock.sleep(everyMs, signal);
    if (!signal.aborted) await warnOfCertificates(running, parts);
  }
}
