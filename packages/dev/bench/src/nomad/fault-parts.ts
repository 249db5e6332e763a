import { setTimeout as pause } from 'node:timers/promises';
import { servers, until } from './machines.ts';
import type { Copy } from './machines.ts';
import type { Part, Sizes } from './part.ts';

/** A product gets this long to store what it has started, or to act on what it has found. */
const graceMs = 3000;

function countMissing(some: readonly Copy[], among: readonly Copy[]): number {
  return some.filter((a) => !among.some((b) => a.machine === b.machine && a.pid === b.pid)).length;
}

export function restartPart({ group }: Sizes): Part {
  const figures = {
    restarted: { what: `restart of all daemons: processes of ${group} restarted` },
  };
  const prepare: Part['prepare'] = async ({ product, record }) => {
    const { machines } = product;
    await product.startSleepers('kept', group);
    await pause(graceMs);
    return async () => {
      const before = machines.copies();
      if (before.length !== group) throw new Error(`${before.length} of ${group} services run`);
      for (const each of servers) {
        await machines.lab.sh(each, `systemctl restart ${product.daemons}`);
        await product.untilWhole();
      }
      await pause(graceMs);
      const after = machines.copies();
      record(figures.restarted, Math.max(countMissing(before, after), countMissing(after, before)));
    };
  };
  return { figures, prepare };
}

export function cutPart(
  { group }: Sizes,
  role: 'follower' | 'leader',
  timers: 'default' | '8 s',
): Part {
  const title = `power cut of ${role === 'leader' ? 'the' : 'a'} ${role}`;
  const time = { what: `${title} with ${group} services, ${timers} timers, s` };
  const ended = { what: `${title}: services of other machines ended` };
  const prepare: Part['prepare'] = async ({ product, record }) => {
    const { machines } = product;
    await product.beforeCut(timers === '8 s');
    const victim = machines[role];
    await product.onlyOn(victim, () => product.startSleepers('cut', group));
    await product.startSleepers('beside', 3);
    await pause(graceMs);
    return async () => {
      if ((await product.findLeader()) !== machines.leader)
        throw new Error('the leader has changed before the cut');
      const beside = machines.copies('beside').filter(({ machine }) => machine !== victim);
      const began = await machines.cutPower(victim);
      await until('the services to run elsewhere', () => machines.copies('cut').length >= group);
      record(time, (Math.max(...machines.copies('cut').map(({ since }) => since)) - began) / 1000);
      if (role === 'follower') return;
      if (beside.length === 0) throw new Error('the other machines had no services');
      await machines.bootMissing();
      await product.untilWhole();
      record(ended, countMissing(beside, machines.copies('beside')));
    };
  };
  return { figures: role === 'leader' ? { time, ended } : { time }, prepare, isSingleUse: true };
}
