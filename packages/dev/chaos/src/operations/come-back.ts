import { writeFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { preparationUser } from '../checks/check-requests.ts';
import { monotonicMs } from '../evidence.ts';
import type { PastRestore, Request } from '../evidence.ts';
import { ttlMs } from '../faults/fault.ts';
import type { Comeback } from '../faults/fault.ts';
import type { Tools } from '../faults/inject-fault.ts';
import { until } from './servers.ts';
import type { Servers } from './servers.ts';

export interface Backup {
  readonly content: Buffer;
  readonly savedAt: number;
}

export interface ComebackOptions extends Tools {
  readonly plan: Comeback;
  readonly servers: Servers;
  /** null for `recover`. */
  readonly backup: Backup | null;
  readonly round: number;
  /** Resolves when the other faults of the round are over. */
  readonly injected: Promise<unknown>;
  /** Gets the releases of kept units. */
  readonly requests: Request[];
}

/** Old servers are left alone for so long, so that one that would lead or start units does so. */
const watchedMs = ttlMs;

/** Loses etcd for good, and does what the manual says until the cluster is whole again. */
export async function comeBack(options: ComebackOptions): Promise<PastRestore> {
  const { cluster, store, recorder, plan, servers, injected } = options;
  const { kind, server } = plan;
  const confirmed = await loseStore(options);
  await recorder.stop();
  const from = monotonicMs();
  const command = kind === 'recover' ? 'recover' : 'restore /root/chaos.backup';
  await cluster.lab.sh(server, `musterctl ${command} --yes`);
  servers.noteNewKey(server);
  const restored = await recorder.followRestore(server);
  const counter = kind === 'recover' ? { confirmed, found: await store.readCounter(server) } : null;

  // `accept` asks whether the missing machines are off, so it waits for those with a passing fault.
  await injected;
  await untilPresent(options);
  const acceptedAt = monotonicMs();
  await cluster.lab.sh(server, 'musterctl accept --yes');
  const sent = plan.kept === 'send' ? await sendKept(options) : 0;
  if (plan.kept === 'replace') await replaceKept(options);

  const oldServers = await bringOldServersBack(options);
  for (const worker of servers.lost) await servers.bringBack(worker);
  await untilPresent(options);
  await servers.untilVoting(store.members.length, server);
  // A machine that was cut off has kept its copies of the units that have started elsewhere.
  await replaceKept(options);
  return { kind, from, until: monotonicMs(), ...restored, acceptedAt, sent, oldServers, counter };
}

/** @returns the number of writes that the member of `recover` has confirmed meanwhile */
async function loseStore({
  cluster,
  store,
  plan,
  servers,
  backup,
}: ComebackOptions): Promise<number> {
  const { server, cutOff } = plan;
  const loseOthers = (): Promise<unknown> =>
    Promise.all(
      [...new Set([...store.members, ...cutOff])]
        .filter((machine) => machine !== server)
        .map((machine) => servers.lose(machine, cutOff.includes(machine) ? 'cut' : 'power-cut')),
    );
  if (backup !== null) {
    await Promise.all([servers.destroy(server), loseOthers()]);
    await servers.bringBack(server);
    const { pid } = await cluster.lab.machine(server);
    await writeFile(`/proc/${pid}/root/root/chaos.backup`, backup.content);
    return 0;
  }
  let confirmed = 1;
  await store.writeCounter(server, confirmed);
  const over = new AbortController();
  const writing = (async () => {
    while (!over.signal.aborted) {
      await store.writeCounter(server, confirmed + 1).then(
        () => (confirmed += 1),
        () => null,
      );
      await pause(5);
    }
  })();
  await loseOthers().finally(() => over.abort());
  await writing;
  await until('the last server to lose its majority', async () => {
    const status = await store.status(server);
    return status?.role === 'leaderless' ? null : JSON.stringify(status);
  });
  return confirmed;
}

/** Waits for the machines that are not lost. Workers follow a restore by themselves. */
async function untilPresent({ cluster, plan, servers }: ComebackOptions): Promise<void> {
  const api = await cluster.api(plan.server);
  await until('the machines to be back', async () => {
    const present = (await api.machines()).filter(({ awaySince }) => awaySince === null);
    const missing = [...cluster.numbers]
      .filter(
        ([id, number]) => !servers.lost.includes(number) && !present.some((each) => each.id === id),
      )
      .map(([, number]) => number);
    return missing.length === 0 ? null : `missing are ${missing.join(', ')}`;
  });
}

/** Starts the units that differ from the backup from their saved files. @returns their number */
async function sendKept({ cluster, plan, round }: ComebackOptions): Promise<number> {
  const api = await cluster.api(plan.server);
  const { copies } = await api.restore();
  const units = copies
    .filter(({ outcome }) => ['kept-unknown', 'kept-other-text', 'kept-stopped'].includes(outcome))
    .filter((copy) => !copies.some((other) => other !== copy && other.unit === copy.unit))
    .map(({ unit }) => unit);
  if (units.length === 0) return 0;
  const files = units.map((unit) => `/root/kept-${round}/${unit}`);
  await cluster.lab.sh(
    plan.server,
    `musterctl accept --save /root/kept-${round} &&
    SUDO_USER=${preparationUser} musterctl start --no-block ${files.join(' ')}`,
  );
  await until('the units that were sent to be no longer kept', async () => {
    const left = (await api.restore()).copies.filter(({ unit }) => units.includes(unit));
    return left.length === 0 ? null : JSON.stringify(left);
  });
  return units.length;
}

/** Lets the backup win until no unit is kept. Only those units may end that were listed as kept. */
async function replaceKept({ cluster, plan, round, requests }: ComebackOptions): Promise<void> {
  const api = await cluster.api(plan.server);
  let calm = 0;
  await until('no unit to be kept', async () => {
    const { copies } = await api.restore();
    const units = [...new Set(copies.map(({ unit }) => unit))];
    // A machine reports its units a moment after it is present.
    calm = units.length === 0 ? calm + 1 : 0;
    if (calm === 0) {
      const askedAt = monotonicMs();
      const command = `musterctl accept --yes --replace ${units.join(' ')}`;
      const { stdout, stderr } = await cluster.lab.try(plan.server, command);
      const answer = `${stdout}${stderr}`;
      const common = {
        round,
        by: 'musterctl',
        via: plan.server,
        outcome: 'unknown',
        answer,
      } as const;
      for (const unit of units) {
        const id = `release-${requests.length}`;
        requests.push({
          ...common,
          id,
          wish: { action: 'release', unit },
          askedAt,
          answeredAt: monotonicMs(),
        });
      }
    }
    await pause(500);
    return calm >= 3 ? null : JSON.stringify(copies);
  });
}

async function bringOldServersBack(options: ComebackOptions): Promise<PastRestore['oldServers']> {
  const { cluster, store, plan, servers, backup } = options;
  const old = store.members.filter((machine) => machine !== plan.server);
  const backAt = new Map<number, number>();
  const bringBack = async (machine: number): Promise<void> => {
    backAt.set(machine, monotonicMs());
    await servers.bringBack(machine);
    await until(`the old server ${machine} to ask for a join`, async () => {
      const saw = await cluster.lab.sh(machine, 'systemctl show -P StatusText musterd');
      return saw.includes(`musterctl join ${cluster.at(plan.server).address}`) ? null : saw;
    });
  };
  // Servers that boot together have the old majority, and must not use it. One that has run all the
  // time could not know that it must not, so it gets its notice first.
  for (const machine of old) if (plan.cutOff.includes(machine)) await bringBack(machine);
  await Promise.all(old.filter((machine) => !backAt.has(machine)).map(bringBack));
  await pause(watchedMs);
  const watched: PastRestore['oldServers'][number][] = [];
  for (const machine of old) {
    const hasBooted = !plan.cutOff.includes(machine);
    watched.push({ machine, from: backAt.get(machine) ?? 0, until: monotonicMs(), hasBooted });
    const isUnknown = backup !== null && servers.hasNewKeySince(machine, backup.savedAt);
    await servers.join(machine, plan.server, isUnknown ? 'server' : null);
  }
  return watched;
}
