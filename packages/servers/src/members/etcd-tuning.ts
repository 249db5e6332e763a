import { join } from 'node:path';

/**
 * A follower calls an election after 6 to 11 heartbeats of 100 ms, so two elections take at most
 * 2.2 s, and units with `OnPartition=stop` outlast a split vote. With etcd's default they take 3.8 s.
 */
const electionTimeout = 'ETCD_ELECTION_TIMEOUT=600\n';

/** This comment tells musterd's lines from equal ones that an operator has written. */
const largeClusterComment = '# musterd added the next line for a large cluster.\n';

/**
 * Adds muster's election timeout to the text of `etcd.env`, unless the operator has set one of the
 * two timers. etcd does not start if the timeout is shorter than five heartbeats.
 */
export function withElectionTimeout(text: string): string {
  const isSet = ['ETCD_ELECTION_TIMEOUT', 'ETCD_HEARTBEAT_INTERVAL'].some((name) =>
    hasVariable(text, name),
  );
  return isSet ? text : withLines(text, electionTimeout);
}

/**
 * Adds the settings of `musterctl cluster set etcd=large` to the text of `etcd.env`, or removes
 * them. Variables that the operator has set stay as they are.
 */
export function withLargeClusterSettings(text: string, state: string, isLarge: boolean): string {
  const settings = {
    // etcd serves gRPC more cheaply if HTTP has its own listener. Unlike a port, no unit can take
    // this socket and so keep etcd from starting.
    ETCD_LISTEN_CLIENT_HTTP_URLS: `unix://${join(state, 'etcd/http.sock')}`,
    GOGC: 200,
  };
  let result = text;
  for (const [name, value] of Object.entries(settings)) {
    const lines = `${largeClusterComment}${name}=${value}\n`;
    const others = result.replace(lines, '');
    if (!isLarge || hasVariable(others, name)) result = others;
    else if (others === result) result = withLines(result, lines);
  }
  return result;
}

/** Appends lines to a text whose last line may lack its newline. */
export function withLines(text: string, lines: string): string {
  return lines === '' || text.endsWith('\n') ? text + lines : `${text}\n${lines}`;
}

function hasVariable(text: string, name: string): boolean {
  return new RegExp(`^\\s*${name}\\s*=`, 'm').test(text);
}
