import { manualPage } from '@muster/core/runtime/manual';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { updateGroupOf } from '@muster/core/updates/reboot-facts';
import type { ProblemFinder } from './finder.ts';

/** Their systems turn these on by default, so the operator may not know of them. */
const defaultRebooters = ['zincati.service', 'bootc-fetch-apply-updates.timer'];

const rebooterRemedies: Readonly<Record<string, string>> = {
  'unattended-upgrades': 'Set Unattended-Upgrade::Automatic-Reboot "false" in /etc/apt/apt.conf.d.',
  'dnf-automatic': 'Set "reboot = never" in /etc/dnf/automatic.conf.',
};

/** While a group's updates are off, its operator may have chosen another way to reboot it. */
export const findOtherRebooters: ProblemFinder = ({ snapshot }) => {
  const found = [...snapshot.machines.values()].flatMap((machine) =>
    (machine.system?.otherRebooters ?? [])
      .filter(
        (name) =>
          snapshot.updateGroups.has(updateGroupOf(snapshot, machine)) ||
          (snapshot.machines.size > 1 && defaultRebooters.includes(name)),
      )
      .map((name) => ({ name, id: machine.id })),
  );
  return [...new Set(found.map(({ name }) => name))].sort().map((name) => {
    const machines = found.flatMap((each) => (each.name === name ? each.id : [])).sort();
    const remedy = rebooterRemedies[name] ?? `Run this there: systemctl mask --now ${name}`;
    return {
      subject: name,
      title: `${name} reboots ${shortList(machines)} without asking muster`,
      why: "It drains no machine, and may take several down at once, or etcd's majority.",
      remedy: `${remedy}\nTo keep getting updates, see "OS updates" in ${manualPage('docs/guides/maintenance.md', { withPath: true })}.`,
      machines,
    };
  });
};

export const findOldDatabases: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()].flatMap(({ id, system }) =>
    (system?.oldDatabases ?? []).flatMap(({ unit, version, current }) => {
      const hash = snapshot.assignments.get(unit)?.get(id)?.hash;
      if (hash === undefined) return [];
      const loadsDump = unitFactsIn(snapshot, unit, hash).backup?.restoreCommand != null;
      return {
        subject: `${unit} ${id}`,
        title: `${unit} runs PostgreSQL ${version}, which gets no more security updates`,
        why: `The system of ${id} has moved on to PostgreSQL ${current}. A new machine would lack the version that these data need.`,
        remedy: loadsDump
          ? `With postgresql-${current} installed there, stop the units that use the database. Then run this, and start them again:\nmusterctl data backup ${unit} && musterctl data restore ${unit}`
          : `Dump its databases, and load them into PostgreSQL ${current}. For replicated PostgreSQL, see ${manualPage('docs/guides/postgresql.md', { withPath: true })}.`,
        units: [unit],
        machines: [id],
      };
    }),
  );

export const findOverridingDropIns: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()].flatMap(({ id, overridingDropIns = [] }) =>
    [...Map.groupBy(overridingDropIns, ({ path }) => path)].map(([path, group]) => {
      const units = group.map(({ unit }) => unit);
      const settings = [...new Set(group.flatMap((each) => each.settings))];
      return {
        subject: `${id} ${path}`,
        title: `A drop-in on ${id} overrides ${shortList(units, 2)}`,
        why: `${path} sets ${shortList(settings)}, so the unit file's value does not count there.`,
        remedy:
          'Delete the drop-in, and run "systemctl daemon-reload" there. Then deploy the settings that should stay in the unit file, or restart the unit.',
        units,
        machines: [id],
      };
    }),
  );
