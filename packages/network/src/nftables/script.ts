import { isIP } from 'node:net';

/** The ordinary table outlasts its process, and the owned one outlasts `nft flush ruleset`. */
export type TablePair<T> = Readonly<Record<'ordinary' | 'owned', T>>;

/**
 * Returns a script for each of two tables with the same rules. A script is one transaction.
 * @param bodyAt - gets the priority for the base chain. It comes before NAT, so the rules see the
 * port that the client has asked for.
 */
export function tableScripts(
  { ordinary, owned }: TablePair<string>,
  bodyAt: (priority: number) => readonly string[],
): TablePair<string> {
  const table = (name: string, priority: number, ...flags: string[]): string =>
    nftBlock(`table inet ${name}`, [...flags, ...bodyAt(priority)]).join('\n');
  // Flushing the table, unlike deleting it, keeps its counters.
  return {
    ordinary: `add table inet ${ordinary}\nflush table inet ${ordinary}\n${table(ordinary, -150)}\n`,
    owned: `${table(owned, -149, 'flags owner')}\n`,
  };
}

/** Returns the rules for addresses of both families. Any other text, as from a worker, is dropped. */
export function addressRules(
  side: 'saddr' | 'daddr',
  addresses: readonly string[],
  verdict: string,
): string[] {
  const ofFamily = (family: number): string[] =>
    addresses.filter((address) => isIP(address) === family && !address.includes('%'));
  return [
    ...withSet(`ip ${side}`, ofFamily(4), verdict),
    ...withSet(`ip6 ${side}`, ofFamily(6), verdict),
  ];
}

export function familyOf(address: string): string {
  return address.includes(':') ? 'ip6' : 'ip';
}

/** Returns no rule for an empty set, which nft would refuse. */
export function withSet(match: string, elements: readonly string[], verdict: string): string[] {
  return elements.length === 0 ? [] : [`${match} { ${elements.join(', ')} } ${verdict}`.trim()];
}

export function nftBlock(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines.map((line) => `  ${line}`), '}'];
}
