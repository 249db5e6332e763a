interface Visit {
  readonly node: string;
  readonly successors: Iterator<string>;
  /** The lowest index among the open nodes that this one is known to reach. */
  lowest: number;
}

/**
 * Finds the cycles of a directed graph: each returned group consists of nodes that can all reach
 * each other (Tarjan's algorithm). Groups are sorted and have at least two nodes. The time is
 * linear in nodes and edges. There is no recursion, so that long chains do not overflow the stack.
 */
export function stronglyConnectedComponents(
  nodes: Iterable<string>,
  successorsOf: (node: string) => Iterable<string>,
): string[][] {
  const cycles: string[][] = [];
  const index = new Map<string, number>();
  const open: string[] = [];
  const isOpen = new Set<string>();
  const path: Visit[] = [];
  const enter = (node: string): void => {
    path.push({ node, successors: successorsOf(node)[Symbol.iterator](), lowest: index.size });
    index.set(node, index.size);
    open.push(node);
    isOpen.add(node);
  };
  const leave = ({ node, lowest }: Visit): void => {
    path.pop();
    const parent = path.at(-1);
    if (parent !== undefined) parent.lowest = Math.min(parent.lowest, lowest);
    if (lowest !== index.get(node)) return;
    const members = open.splice(open.lastIndexOf(node));
    for (const member of members) isOpen.delete(member);
    if (members.length > 1) cycles.push(members.sort());
  };
  for (const root of nodes) {
    if (index.has(root)) continue;
    enter(root);
    for (let visit = path.at(-1); visit !== undefined; visit = path.at(-1)) {
      const next = visit.successors.next();
      if (next.done === true) leave(visit);
      else if (!index.has(next.value)) enter(next.value);
      else if (isOpen.has(next.value))
        visit.lowest = Math.min(visit.lowest, index.get(next.value) ?? 0);
    }
  }
  return cycles;
}
