import { formatListenAddress } from '@muster/api/listen/listen-address';
import type { Log } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { checkCertificates } from '@muster/host/config/certificate-problems';
import type { CertificateProblems } from '@muster/host/config/certificate-problems';
import type { Config } from '@muster/host/config/config-model';
import type { ComponentContext } from '@muster/host/config/running-config';
import { advertisedApiUrl, certificateHostOfUrl } from '@muster/host/machine/advertised-url';
import { readMachineAddress } from '@muster/host/machine/facts';

const checkEveryMs = 24 * 3_600_000;

/**
 * Checks the configured certificates, including whether the API's covers the address that this
 * machine will publish. It can be called before musterd listens.
 */
export async function checkConfiguredCertificates(config: Config): Promise<CertificateProblems> {
  const listen = config.api.listen.map(formatListenAddress);
  const url = advertisedApiUrl(listen, await readMachineAddress(config.machine.address), true);
  return checkCertificates(config, { host: certifiedHost(config, url), now: Date.now() });
}

/**
 * Returns the host that the API's certificate has to cover, or null if none. Machines set up by
 * `init` or `join` identify each other by machine id, so their certificates need no address.
 */
function certifiedHost({ membership }: Config, url: string | null): string | null {
  return url === null || membership !== undefined ? null : certificateHostOfUrl(url);
}

/**
 * Faulty certificates are only logged, and musterd starts anyway: units do not need them, and an
 * upgrade must not stop a machine whose certificate was already wrong.
 */
export function logCertificateProblems({ faults, warnings }: CertificateProblems, log: Log): void {
  for (const problem of faults) {
    log.warn({ problem }, 'a certificate is wrong: machines or etcd refuse each other');
  }
  for (const problem of warnings) log.warn({ problem }, 'a certificate has to be renewed');
}

/** Checks the certificates that musterd is using, and logs problems. Never rejects. */
export async function warnOfCertificates({ running, clock, log }: ComponentContext): Promise<void> {
  const { config, machine } = running;
  const host = certifiedHost(config, machine.apiUrl);
  logCertificateProblems(await checkCertificates(config, { host, now: clock.now() }), log);
}

/** Checks the certificates daily until the signal aborts, as they can expire while musterd runs. */
export async function checkCertificatesDaily(
  context: ComponentContext,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = context;
  const period = { clock, everyMs: checkEveryMs, firstAfterMs: checkEveryMs, signal };
  await runPeriodically(period, () => warnOfCertificates(context));
}
