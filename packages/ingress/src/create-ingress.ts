import { networkInterfaces } from 'node:os';
import type { FetchCredentialValue } from '@muster/agent/credentials/local-credentials';
import { echoOverTcp, measurePathMtu } from '@muster/client/path-mtu';
import type { ComponentContext } from '@muster/host/config/running-config';
import type { Registry } from '@muster/registry/registry';
import { CertificateController } from './certificates/certificate-controller.ts';
import { createCertificateIssuers } from './certificates/create-issuers.ts';
import { LocalHaproxy } from './proxy/local-haproxy.ts';
import { answersOverTcp } from './proxy/lost-machines.ts';
import { PacketSizeProber } from './proxy/packet-size.ts';
import { ProxyController } from './proxy/proxy-controller.ts';
import { connectOverTcp } from './proxy/reachability.ts';

/** Creates the controller of this machine's HAProxy. The agent runs it. */
export function createProxyController(
  { config, registry, clock, log }: ComponentContext & { readonly registry: Registry },
  fetch: FetchCredentialValue,
): ProxyController {
  const packets = new PacketSizeProber({
    clock,
    apiUrlOf: async (id) => (await registry.units.machine(id))?.apiUrl ?? null,
    measure: (ip, port) => measurePathMtu(echoOverTcp(ip, port), clock),
    interfaces: networkInterfaces,
  });
  return new ProxyController({
    host: new LocalHaproxy({ config, clock }),
    registry,
    fetch,
    connect: async (server) => (await connectOverTcp(server)) && packets.passes(server),
    mtuOf: (machine) => packets.mtuOf(machine),
    answers: answersOverTcp,
    clock,
    log: log.child({ component: 'proxy' }),
  });
}

/** Creates the controller that obtains and renews route certificates. The leader runs it. */
export function createCertificateController(
  { clock, log }: ComponentContext,
  stopSignal: AbortSignal,
): CertificateController {
  return new CertificateController({
    issuers: createCertificateIssuers(clock),
    clock,
    log: log.child({ component: 'certificates' }),
    stopSignal,
  });
}
