import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Address } from '@muster/core/model/address';
import { hostsFileLines } from '@muster/core/names/hosts-lines';
import { buildHostNameTable } from '@muster/core/names/name-table';
import { unitDnsNames } from '@muster/core/options/network-name';
import { healthCheckNote } from '@muster/core/status/failure-phrases';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { DnsNamesBody, PrometheusTargetsBody } from '@muster/protocol/bodies';
import { mergedMetadata } from '@muster/protocol/schemas/metadata';
import { toJsonBuffer } from '../http/exchange.ts';
import { sendList, snapshotGetOperation, snapshotRead } from '../lists/list-handlers.ts';
import { snapshotForRequest } from '../lists/list-snapshot.ts';
import { defineOperations } from '../v1/define-operations.ts';

export const dnsNameOperations = defineOperations({
  '/v1/names': {
    GET: snapshotGetOperation(
      'Lists the service discovery names and their addresses.',
      renderNames,
    ),
  },
  '/v1/targets': {
    GET: {
      ...snapshotRead,
      summary:
        "Lists one target per TCP port of each named instance, for Prometheus' `http_sd_configs`.",
      handle: async (exchange, context) => {
        const snapshot = await snapshotForRequest(exchange, context);
        return sendList(exchange, toJsonBuffer(renderTargets(snapshot)));
      },
    },
  },
});

function addressesIn({ addresses }: ClusterSnapshot): Address[] {
  return [...addresses.values()].flatMap((byMachine) => [...byMachine.values()]);
}

function renderNames(snapshot: ClusterSnapshot): DnsNamesBody {
  const addresses = addressesIn(snapshot);
  const names = buildHostNameTable(addresses).map(({ name, isGroup, address }) => {
    const { ip, ports, unit, machine, isUp } = address;
    const note = healthCheckNote(snapshot.states.get(unit)?.get(machine) ?? {});
    const row = { name, isGroup, address: ip, ports, unit, machine, isUp };
    return note === null ? row : { ...row, checkNote: note };
  });
  return { revision: snapshot.revision, names, hosts: hostsFileLines(addresses) };
}

/** Lists the scrape targets by copy, not by group, so that Prometheus sees one that is down. */
function renderTargets(snapshot: ClusterSnapshot): PrometheusTargetsBody {
  // A unit with `RouteOnly=yes` has no name, but Prometheus needs none to scrape it.
  const addresses = addressesIn(snapshot).map(({ routes: _routes, ...address }) => address);
  const copies = buildHostNameTable(addresses).filter(({ isGroup }) => !isGroup);
  return copies.flatMap(({ name, address: { unit, machine, hostname, ip, ports } }) => {
    const present = snapshot.machines.get(machine);
    const metadata =
      present === undefined ? {} : mergedMetadata(present, snapshot.settings.get(machine));
    const instance = parseUnitName(unit).instance ?? '';
    const common = {
      ...labels('', { name: unitDnsNames(unit)?.group ?? name, unit, instance, machine, hostname }),
      ...labels('metadata_', metadata),
    };
    return ports
      .filter(({ protocol }) => protocol === 'tcp')
      .map(({ port }) => ({
        targets: [ip.includes(':') ? `[${ip}]:${port}` : `${ip}:${port}`],
        labels: { ...common, ...labels('', { port: String(port) }) },
      }));
  });
}

/** Replaces invalid characters in label names, for which Prometheus would refuse the whole list. */
function labels(prefix: string, values: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [
      `__meta_muster_${prefix}${key.replace(/\W/g, '_')}`,
      value,
    ]),
  );
}
