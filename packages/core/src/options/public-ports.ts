import { publishesAutoPort } from '../quadlet/auto-port.ts';
import { unquote, containerOrPodValues } from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import { optionValues, tryParseUnitFile } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';
import { fleetSection, lastFleetLine } from './option-values.ts';
import { parsePorts } from './ports.ts';
import type { PortClaim } from './ports.ts';
import { readResources } from './resources.ts';

/** What the firewall does with a unit's ports. Those on the loopback interface are left out. */
export interface FirewallPorts {
  readonly closed: readonly PortClaim[];
  /** The ports of `PublicPorts=`, or all ports of the proxy. */
  readonly open: readonly PortClaim[];
  /** The port of `Ports=auto` is always closed. */
  readonly hasAutoPort: boolean;
  /** The `PublishPort=` lines that stay open, because muster does not know their ports. */
  readonly unknown: readonly string[];
}

/** @param text - a stored unit file, or the service that podman has generated from one */
export function firewallPortsOf(name: string, text = ''): FirewallPorts {
  if (!/^(?:Ports=|PublishPort=|Listen)/m.test(text))
    return { closed: [], open: [], hasAutoPort: false, unknown: [] };
  const original = text.replace(/^\[X-(Container|Pod)\]$/gm, '[$1]');
  const file = tryParseUnitFile(original) ?? { options: [] };
  const { ports = [], hasAutoPort = false } = claimsIn(file, name) ?? {};
  const reachable = ports.filter(({ address }) => !/^(?:127\.|::1$)/.test(address ?? ''));
  const words = publicPortWords(file, name);
  const isOpen = (claim: PortClaim): boolean =>
    lastFleetLine(file, 'Proxy') !== null || words.some((word) => namesPort(word, claim));
  const unknown = containerOrPodValues(file, 'PublishPort')
    .filter((value) => !publishesAutoPort(value) && !/^"?(?:127\.|\[::1\])/.test(value))
    .map((value) => `PublishPort=${expandSpecifiers(unquote(value), name)}`)
    .filter((line) => !ports.some(({ option }) => option === line));
  const closed = reachable.filter((claim) => !isOpen(claim));
  return { closed, open: reachable.filter(isOpen), hasAutoPort, unknown };
}

/** `PublicPorts=` may name only the unit's own ports, or it could open those of another unit. */
export function publicPortProblems(file: UnitFile, name: string): string[] {
  const ports = claimsIn(file, name)?.ports ?? [];
  const { isTemplate } = parseUnitName(name);
  const wrong = publicPortWords(file, name).filter(
    (word) => !(isTemplate && word.includes('%i')) && !ports.some((each) => namesPort(word, each)),
  );
  return firstFewSentences(
    wrong,
    (word) =>
      `PublicPorts=${word} is no fixed port of this unit: name a port of the machine that Ports=, PublishPort= or a socket has, such as 25, 53/udp or 8000-8010`,
  );
}

/** A socket with `BindToDevice=` does not count for placement, but outsiders may reach it. */
function claimsIn({ options }: UnitFile, name: string) {
  return readResources({ options: options.filter((o) => o.name !== 'BindToDevice') }, name)
    .resources;
}

function publicPortWords(file: UnitFile, name: string): string[] {
  return optionValues(file, fleetSection, 'PublicPorts')
    .flatMap((line) => line.split(/[\s",\\]+/))
    .filter((word) => word !== '')
    .map((word) => expandSpecifiers(word, name));
}

function namesPort(word: string, { protocol, port, address }: PortClaim): boolean {
  const range = parsePorts(word);
  if (range?.protocol !== protocol || (range.address ?? address) !== address) return false;
  return range.port <= port && port <= range.last;
}
