import { databaseBehind, hasChosenPublicPorts } from '@muster/core/options/database-ports';
import { firewallPortsOf } from '@muster/core/options/public-ports';
import { localDataMounts } from '@muster/core/options/sticky';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import type { ComposeProject } from './load-project.ts';
import { replicaCount } from './replicas.ts';
import { UnitBuilder } from './unit-builder.ts';
import {
  entriesOf,
  isTrue,
  itemsOf,
  nameOf,
  refuse,
  textLike,
  textOf,
  composeValueAtPath,
} from './values.ts';
import type { ComposeValue } from './values.ts';

const addressOf = (value: ComposeValue): string => textLike(value, /^[\da-f.:/]+$/i, 'an address');

/** Attaches a service to its networks, and adds their files to `files`. */
export function addNetworks(unit: UnitBuilder, files: Map<string, UnitBuilder>): void {
  const { project, definition } = unit;
  const mode = unit.get('network_mode');
  // As in Docker, any user may listen on port 80.
  if (mode?.text !== 'host')
    unit.add(definition, 'Container', { Sysctl: 'net.ipv4.ip_unprivileged_port_start=0' });
  if (mode) {
    const Network = textLike(mode, /^(?:host|none|bridge)$/, 'host, none or bridge, or remove it');
    if (Network === 'host')
      project.findings.warn(mode, `every port on which ${unit.name} listens is public`);
    return unit.add(mode, 'Container', { Network });
  }
  const linked = [...project.services.values()]
    .flatMap((other) => itemsOf(composeValueAtPath(other, 'links')))
    .filter((link) => textOf(link).startsWith(`${unit.name}:`))
    .map((link) => ({ ...link, text: textOf(link).slice(unit.name.length + 1) }));
  const names = [unit.get('container_name') ?? [], unit.get('hostname') ?? [], linked].flat();
  const joined = new Map(entriesOf(unit.get('networks')));
  if (joined.size === 0) joined.set('default', { path: definition.path, line: definition.line });
  project.findings.each(joined, ([key, item]) => {
    const file = `${project.name}_${nameOf(item, key)}.network`;
    files.set(file, files.get(file) ?? buildNetwork(project, key, item));
    const { aliases, ipv4_address } = project.findings.fields(item, ['aliases', 'ipv4_address']);
    const all = new Set([
      unit.name,
      ...[...names, ...itemsOf(aliases)].map((each) => nameOf(each)),
    ]);
    const settings = [...all].map((alias) => `alias=${alias}`);
    if (ipv4_address) settings.push(`ip=${addressOf(ipv4_address)}`);
    unit.add(item, 'Container', { Network: `${file}:${settings.join()}` });
  });
}

function buildNetwork(project: ComposeProject, key: string, use: ComposeValue): UnitBuilder {
  const { findings } = project;
  const definition = composeValueAtPath(project.top, 'networks')?.entries?.get(key);
  if (!definition && key !== 'default')
    refuse(use, `${key} is not defined: add it to the top-level "networks"`);
  const keys = ['name', 'driver', 'external', 'internal', 'enable_ipv6', 'ipam'] as const;
  const { name, driver, external, internal, enable_ipv6, ipam } = findings.fields(definition, [
    ...keys,
    'labels',
    'attachable',
  ]);
  if (external && (external.entries || isTrue(external)))
    refuse(external, 'projects share no network: remove it, and use a route or a published port');
  if (driver) textLike(driver, /^bridge$/, 'bridge');
  if (name) findings.warn(name, 'this name has no effect, because projects share no network');
  const network = new UnitBuilder(project, key, definition ?? use);
  network.add(network.definition, 'Network', {
    NetworkName: `${project.name}_${key}`,
    Options: 'isolate=true',
    ...(isTrue(internal) && { Internal: 'true' }),
    ...(isTrue(enable_ipv6) && { IPv6: 'true' }),
  });
  for (const range of itemsOf(findings.fields(ipam, ['config']).config)) {
    const { subnet, gateway } = findings.fields(range, ['subnet', 'gateway']);
    if (subnet) network.add(subnet, 'Network', { Subnet: addressOf(subnet) });
    if (gateway) network.add(gateway, 'Network', { Gateway: addressOf(gateway) });
  }
  return network;
}

const portPattern =
  /^(?:(?:(\d+\.[\d.]+|\[[\da-f:.]+\]):)?([1-9]\d*(?:-\d+)?)?:)?([1-9]\d*(?:-\d+)?)(?:\/tcp|(\/udp))?$/;

function parsePort({ findings }: ComposeProject, item: ComposeValue) {
  const keys = ['host_ip', 'published', 'target', 'protocol'] as const;
  const long = item.entries && findings.fields(item, [...keys, 'mode', 'name', 'app_protocol']);
  const [ip, from, to, kind] = keys.map((key) => (long?.[key] ? textOf(long[key]) : ''));
  const host = ip?.replace(/^(?!\[).*:.*/, '[$&]');
  const text = long ? `${host && `${host}:`}${from}:${to}/${kind || 'tcp'}` : textOf(item);
  const [, address = '', published = '', target, udp = ''] =
    portPattern.exec(text.toLowerCase()) ?? [];
  const ranges = [published, target ?? ''].map((range) => range.split('-').map(Number));
  const [outer = 0, inner = 0] = ranges.map(([first = 0, last = first]) => last - first);
  if (!target || Math.max(...ranges.flat()) > 65_535 || inner < 0 || (published && outer !== inner))
    refuse(item, `"${text}" is no port: write [ADDRESS:]PORT:PORT[/udp], or ranges of equal size`);
  const spelling = `${address}:${published}:${target}${udp}`.replace(/^:+/, '');
  return { item, address, published: published && published + udp, target: target + udp, spelling };
}

/** Translates `ports` and the routes of `x-muster`. The unit's mounts have to be added before. */
export function addPorts(unit: UnitBuilder): void {
  const { project } = unit;
  const ports = new Map<string, ReturnType<typeof parsePort>>();
  project.findings.each(itemsOf(unit.get('ports')), (item) => {
    const port = parsePort(project, item);
    ports.set(port.spelling, port);
  });
  const routed = addRoutes(
    unit,
    [...ports.values()].map(({ target }) => target),
  );
  const others = [...ports.values()].filter(({ target }) => target !== routed);
  for (const port of others) publishPort(unit, port);
  const route = unit.get('x-muster', 'Route');
  if (!route || routed === undefined) return;
  unit.addDefault(route, 'RouteReuse', 'yes');
  const obstacles = {
    data: localDataMounts(unit, '').length > 0 || isTrue(unit.get('x-muster', 'Sticky')),
    'another port': others.length > 0,
    'a fixed address': unit.options.some((o) => o.name === 'Network' && o.value.includes(',ip=')),
    'OnPartition=stop': unit.get('x-muster', 'OnPartition')?.text === 'stop',
  };
  const [obstacle] = Object.entries(obstacles).find(([, applies]) => applies) ?? [];
  if (obstacle === undefined) return unit.addDefault(route, 'Strategy', 'blue-green');
  project.findings.warn(
    route,
    `${unit.name} has ${obstacle}, so updates restart it in place while requests wait`,
  );
}

function publishPort(unit: UnitBuilder, port: ReturnType<typeof parsePort>): void {
  const { item, address, published, target, spelling } = port;
  if (published && replicaCount(unit.definition) > 1)
    refuse(item, `replicas cannot share port ${published}: give them a Route in x-muster instead`);
  const database = wasPublicDatabase(unit, port) ? undefined : databaseBehind(unit, spelling);
  // The firewall cannot close a port that podman chooses.
  if (!published && !address && (unit.hasNewDefaults || database))
    return unit.add(item, 'Container', { PublishPort: `127.0.0.1::${target}` });
  unit.add(item, 'Container', { PublishPort: spelling });
  if (/^(?:127\.|\[::1\])/.test(address) || (published && unit.get('x-muster', 'PublicPorts')))
    return;
  if (database && !published)
    refuse(item, `anyone could reach ${database} at a random port: name the machine's port`);
  if (published && !database) unit.add(item, 'X-Fleet', { PublicPorts: published });
  const which = `${published ? `port ${published}` : `a random port for ${target}`} of ${unit.name}`;
  unit.project.findings.warn(
    item,
    database
      ? `${which} is for the cluster only, because it leads to ${database}: PublicPorts in x-muster lists the ports for outsiders`
      : `${which} is public; the project's other services do not need this line`,
  );
}

/** A database that was deployed with an open port may have clients, so it stays open until the file decides. */
function wasPublicDatabase(unit: UnitBuilder, port: ReturnType<typeof parsePort>): boolean {
  const { deployed } = unit;
  if (deployed === undefined) return false;
  const { open, unknown } = firewallPortsOf(`${unit.name}.service`, serializeUnitFile(deployed));
  const unasked = hasChosenPublicPorts(deployed) ? [] : open.map(({ option }) => option);
  // Another address or port in the container is still the same port for the clients.
  const isSame = (line: string): boolean =>
    port.published
      ? line.split(/[=:]/).at(-2) === port.published.replace('/udp', '')
      : line === `PublishPort=${port.spelling}`;
  return [...unasked, ...unknown].some((line) => isSame(line) && databaseBehind(deployed, line));
}

/** @returns the port of the container that gets the requests */
function addRoutes(unit: UnitBuilder, published: readonly string[]): string | undefined {
  const routes = itemsOf(unit.get('x-muster', 'Route'));
  const [first] = routes;
  if (first === undefined) return undefined;
  if (unit.get('network_mode')) refuse(first, 'a route needs a network: remove "network_mode"');
  const named = routes.flatMap((route) => / (\d+)$/.exec(textOf(route))?.[1] ?? []);
  const exposed = itemsOf(unit.get('expose')).map((each) => textOf(each).replace('/tcp', ''));
  const candidates = [named, published, exposed].map((all) => all.filter((p) => /^\d+$/.test(p)));
  const [port, second] = new Set(candidates.find((all) => all.length > 0));
  if (port === undefined || second !== undefined)
    refuse(first, 'routes need one port of the container: name it, as in "example.com 8080"');
  unit.add(first, 'Container', { PublishPort: `\${PORT}:${port}` });
  unit.add(first, 'X-Fleet', { Ports: 'auto' });
  for (const each of routes)
    unit.add(each, 'X-Fleet', { Route: textOf(each).replace(/ \d+$/, '') });
  return port;
}
