import type { Evidence, Request, Violation } from '../evidence.ts';
import { requestedWrites } from './requested-writes.ts';

/** The user name in the requests that prepare a run. */
export const preparationUser = 'prepare';

/** How many writes a request with this outcome may have caused. */
const writesOf: Readonly<Record<Request['outcome'], readonly [least: number, most: number]>> = {
  done: [1, 1],
  nothing: [0, 0],
  refused: [0, 0],
  unknown: [0, 1],
};

/**
 * `requests`: a confirmed request is stored exactly once, and one without an answer at most once.
 * Nothing is stored without a request.
 */
export function checkRequests(evidence: Evidence): Violation[] {
  const { changes, requests } = evidence;
  const known = new Map(requests.map((request) => [request.id, request]));
  const writes = new Map<string, number[]>();
  const found: Violation[] = [];
  for (const { key, id, revision } of requestedWrites(changes)) {
    const revisions = writes.get(id) ?? [];
    if (!revisions.includes(revision)) revisions.push(revision);
    writes.set(id, revisions);
    if (known.has(id) || id === preparationUser || isForgetting(evidence, key, revision)) continue;
    const text = `at revision ${revision} ${key} was written without a request (${id})`;
    found.push({ invariant: 'requests', text });
  }
  for (const request of requests) {
    const revisions = writes.get(request.id) ?? [];
    const [least, most] = writesOf[request.outcome];
    // Metadata is not written if the value stays the same, but the answer is the same. Drains and
    // moves write no unit.
    const isEnough = revisions.length >= least || 'machine' in request.wish;
    if (isEnough && revisions.length <= most) continue;
    const times =
      revisions.length === 0 ? 'at no revision' : `at the revisions ${revisions.join(', ')}`;
    const text = `${describeRequest(request)} was written ${times}`;
    found.push({ invariant: 'requests', text });
  }
  return found;
}

/** `machine forget` removes the metadata of a server that is replaced. */
function isForgetting(
  { changes, faults, machines }: Evidence,
  key: string,
  revision: number,
): boolean {
  const change = changes.find((each) => each.key === key && each.revision === revision);
  if (change?.record !== null) return false;
  const server = machines.get(key.replace('machine-settings/', ''));
  return faults.some(
    ({ fault, from, until }) =>
      fault.kind === 'replace-server' &&
      fault.server === server &&
      from <= change.seenAt &&
      change.seenAt <= until,
  );
}

function describeRequest({ id, wish, by, via, outcome, answer }: Request): string {
  const about = 'unit' in wish ? wish.unit : `machine ${wish.machine}`;
  return `request ${id} (${wish.action} ${about}, ${by} of machine ${via}), which was ${outcome} (${answer}),`;
}
