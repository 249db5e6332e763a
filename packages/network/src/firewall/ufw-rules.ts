import { BlockList, isIPv4 } from 'node:net';
import type { Machine } from '@muster/core/model/machine';

export type UfwReport = Pick<Machine, 'ufwClosedPorts' | 'ufwDropsContainers' | 'hasPlainIptables'>;

/** A bridge of podman, with the machine's IPv4 address on it. */
export interface ContainerBridge {
  readonly name: string;
  readonly address: string;
}

/** The first packet of a connection. Without a bridge it is a visitor's, and without a port any. */
interface Packet {
  readonly protocol: 'tcp' | 'udp';
  readonly port?: number;
  readonly bridge?: ContainerBridge;
}

type Chains = ReadonlyMap<string, readonly string[]>;

const proxyPorts = [80, 443];
const anywhere = '0.0.0.0/0';
/** This keeps the machine's record small. A port that is open to more addresses counts as open. */
const maxAddresses = 50;
/** A rule without conditions that ends a chain, as in the images of Oracle Cloud. */
const rejectsAll = /^\s*(?:counter )?(?:drop|reject\b.*|xt target "?REJECT"?)\s*$/;

/**
 * Finds the traffic that ufw or plain iptables drops because no rule is meant for it. A rule that
 * denies it is the operator's decision. Unknown conditions count as met, so that they cause no false
 * alarm.
 * @param ruleset - the output of `nft --stateless list ruleset ip`
 */
export function findUfwDrops(ruleset: string, bridges: readonly ContainerBridge[]): UfwReport {
  const chains = filterChainsOf(ruleset);
  const dropsByDefault = (chain: string): boolean =>
    (chains.get(chain) ?? []).some((line) => line.includes('policy drop') || rejectsAll.test(line));
  const asksUfw = (chain: string): boolean =>
    chains.has('ufw-user-input') && (chains.get(chain) ?? []).some((line) => line.includes('ufw-'));
  const sourcesIn = (chain: string, packet: Packet): string[] =>
    dropsByDefault(chain) ? sourcesWithRule(chains, chain, packet) : [anywhere];
  const closed = proxyPorts.flatMap((port) => {
    const exceptFrom = [...new Set(sourcesIn('INPUT', { protocol: 'tcp', port }))];
    return exceptFrom.every(isIPv4) && exceptFrom.length <= maxAddresses
      ? { port, exceptFrom }
      : [];
  });
  const isCutOff = (bridge: ContainerBridge): boolean => {
    const drops = (chain: string, packet: Packet): boolean =>
      !sourcesIn(chain, { ...packet, bridge }).some((source) => mayContain(source, bridge.address));
    // podman's default network has no name server.
    const lacksNames = bridge.name !== 'podman0' && drops('INPUT', { protocol: 'udp', port: 53 });
    return lacksNames || drops('FORWARD', { protocol: 'tcp' });
  };
  const dropsContainers = bridges.some(isCutOff);
  const isPlain = ['INPUT', 'FORWARD'].some((chain) => dropsByDefault(chain) && !asksUfw(chain));
  return {
    ufwClosedPorts: closed.length > 0 ? closed : undefined,
    ufwDropsContainers: dropsContainers || undefined,
    hasPlainIptables: (isPlain && (closed.length > 0 || dropsContainers)) || undefined,
  };
}

function filterChainsOf(ruleset: string): Chains {
  const table = /^table ip filter \{$[^]*?^\}/m.exec(ruleset)?.[0] ?? '';
  const chains = table.replace(/ comment ".*"/g, '').matchAll(/^\tchain (\S+) \{$([^]*?)^\t\}/gm);
  return new Map(Array.from(chains, ([, name = '', rules = '']) => [name, reachableRules(rules)]));
}

/** `iptables -A` puts a rule after a final REJECT, where it has no effect. */
function reachableRules(chain: string): string[] {
  const rules = chain.split('\n');
  const last = rules.findIndex((rule) => rejectsAll.test(rule));
  return last === -1 ? rules : rules.slice(0, last + 1);
}

/** Returns the addresses and networks from which the packet is accepted, or denied on purpose. */
function sourcesWithRule(chains: Chains, chain: string, packet: Packet): string[] {
  return (chains.get(chain) ?? []).flatMap((rule) => {
    if (/\bpolicy \w+;/.test(rule) || !mayMatch(rule, packet)) return [];
    const source = /ip saddr (\S+)/.exec(rule)?.[1] ?? anywhere;
    // The kernel refuses chains that form a loop.
    const target = /\b(?:jump|goto) (\S+)/.exec(rule)?.[1];
    if (target !== undefined)
      return sourcesWithRule(chains, target, packet).map((each) =>
        each === anywhere ? source : each,
      );
    const isOperatorsRule =
      /^ufw-user-(?:input|forward)$/.test(chain) || (chain === 'INPUT' && rule.includes('dport'));
    const isDenied = isOperatorsRule && source === anywhere && /\s(?:drop|reject)\b/.test(rule);
    return isDenied || /\saccept\b/.test(rule) ? source : [];
  });
}

function mayMatch(rule: string, { protocol, port, bridge }: Packet): boolean {
  const holds = (condition: RegExp, test: (value: string) => boolean): boolean => {
    const value = condition.exec(rule)?.[1];
    return value === undefined || test(value);
  };
  const isInternal = (name: string): boolean => /^(?:lo$|podman|docker|br-)/.test(name);
  const isInput = (name: string): boolean => {
    if (bridge === undefined) return !isInternal(name);
    return name.endsWith('*') ? bridge.name.startsWith(name.slice(0, -1)) : bridge.name === name;
  };
  const hasPort = (range: string): boolean => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return port === undefined || (first <= port && port <= last);
  };
  return (
    holds(/\biif(?:name)? "(.*?)"/, isInput) &&
    holds(/\boif(?:name)? "(.*?)"/, (name) => !isInternal(name)) &&
    holds(/\bct state ([a-z,]+)/, (states) => states.includes('new')) &&
    holds(/\b(?:l4proto|ip protocol) (\w+)/, (name) => name === protocol) &&
    holds(/\b(tcp|udp|icmp) (?:[sd]port|type)/, (name) => name === protocol) &&
    // A client's port is random, so a rule for the answers of NTP or DNS does not admit it.
    holds(/\bsport (\S+)/, (ports) => !/^\d+$/.test(ports)) &&
    holds(/\bdport (?:\{ )?(\d[\d, -]*)/, (ranges) => ranges.split(',').some(hasPort))
  );
}

function mayContain(source: string, address: string): boolean {
  const [network = '', prefix = '32'] = source.split('/');
  if (!isIPv4(network)) return true;
  const list = new BlockList();
  list.addSubnet(network, Number(prefix));
  return list.check(address);
}
