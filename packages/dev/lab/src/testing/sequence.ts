import type { Lab } from '../lab.ts';

/**
 * Returns jest's `test` for tests of which each needs those before it. The first failure
 * gets the logs of all machines, and the tests after it fail at once.
 */
export function sequenceIn(lab: Lab): (name: string, body: () => Promise<void>) => void {
  let isBroken = false;
  return (name, body) =>
    test(name, async () => {
      if (isBroken) throw new Error('an earlier test of this file has failed');
      isBroken = true;
      try {
        await body();
        isBroken = false;
      } catch (cause) {
        // jest prints the cause last, where a shortened output loses it.
        throw new Error(`${String(cause)}\n\n${await logsOf(lab)}`, { cause });
      }
    });
}

async function logsOf(lab: Lab): Promise<string> {
  // The error that has caused a failure may be older than the last lines.
  const show = `{ journalctl -qu musterd -o cat | grep '^{"level":"error"' | tail -n 3
    for u in musterd muster-etcd; do journalctl -qu $u -o cat -n 8; done; } | cut -c-400`;
  const logs = (await lab.status()).machines.map(
    async ({ machine }) => `machine ${machine}:\n${await lab.sh(machine, show).catch(String)}`,
  );
  return (await Promise.all(logs)).join('\n');
}
