import { useMemo } from 'preact/hooks';
import type { MachineBody, MachineUsageBody } from '@muster/protocol/bodies';
import { machineBadge } from '../model/cluster.ts';
import type { Machine } from '../model/cluster.ts';
import { problemsFirst } from '../model/status.ts';
import { formatBytes, formatNumber, joinWithDots, naturalOrder, pluralize } from '../model/text.ts';
import { drainCardItems, osUpdateCardItem } from '../model/under-way.ts';
import { ShowMoreList } from '../parts/controls.tsx';
import { CopyList } from '../parts/copy-row.tsx';
import { EventList } from '../parts/event-list.tsx';
import { usePage, usePolledJson } from '../parts/hooks.ts';
import { OutdatedUnits } from '../parts/outdated-units.tsx';
import { InProgressCard } from '../parts/step-card.tsx';
import { ErrorMessage, Text } from '../parts/text.tsx';
import { UsagePlots } from '../parts/usage-plots.tsx';
import { ResourceUsageTable } from '../parts/usage-table.tsx';

export function MachineView({ id }: { id: string }) {
  const { cluster, log, rights } = usePage();
  const events = useMemo(() => log.entries.filter((entry) => entry.machine === id), [log.entries]);
  const machine = cluster.machines.get(id);
  if (machine === undefined) return <h1>There is no such machine.</h1>;
  const { name, body, known, update } = machine;
  const copies = machine.copies.toSorted(
    (a, b) => problemsFirst(a, b) || naturalOrder(a.unit, b.unit),
  );
  const leads = cluster.answers.summary.leader?.machine === id;
  return (
    <>
      <h1>
        <Text of={name} limit={256} />
        {machineBadge(machine) && ` is ${machineBadge(machine)}`}
      </h1>
      <p class="lead">
        <Text
          of={joinWithDots(
            known?.address,
            leads && 'the leader',
            known && `musterd ${known.version}`,
            update?.version && `OS version ${update.version}`,
            update?.kernel && `kernel ${update.kernel}`,
            id,
          )}
        />
      </p>
      <p class="metadata">
        <ShowMoreList items={Object.entries(known?.metadata ?? {})} first={20}>
          {([key, value]) => <Text of={`${key}=${value}`} limit={200} />}
        </ShowMoreList>
      </p>
      <Maintenance machine={machine} />
      <OutdatedUnits machine={id} />
      {body && !rights.project && <UsagePlots of={`v1/machines/${id}`} capacity={body.capacity} />}
      <div class="columns">
        <div>
          {body && <Resources body={body} />}
          {body && <ResourceUsageTable key={id} of="machine" name={id} />}
          <h2>{pluralize(copies.length, 'unit')}</h2>
          <CopyList copies={copies} first={100} />
        </div>
        <aside>
          <h2>Events</h2>
          <EventList entries={events} first={12} />
        </aside>
      </div>
    </>
  );
}

function Maintenance({ machine: { id, body, update } }: { machine: Machine }) {
  const steps = drainCardItems(usePage().cluster.answers).filter(({ subject }) => subject === id);
  if (update?.state === 'waiting')
    steps.push({ ...osUpdateCardItem(update), state: 'waits for a reboot' });
  else if (update?.task === 'reboot') steps.push(osUpdateCardItem(update));
  const { task, cordon, awaySince } = body ?? {};
  if (task?.state === 'drained')
    steps.push({ subject: id, state: `was drained by ${task.origin.by}`, since: task.since });
  if (cordon) {
    const { origin, reason = null } = cordon;
    steps.push({ subject: id, state: `was cordoned by ${origin.by}`, why: reason });
  }
  if (awaySince) {
    const why = 'Its agent was stopped. These are the last states that it reported.';
    steps.push({ subject: id, state: 'is away', since: awaySince, why });
  }
  return (
    <div class="steps">
      {steps.map((step) => (
        <InProgressCard step={step} />
      ))}
    </div>
  );
}

function Resources({ body: { id, capacity, promised } }: { body: MachineBody }) {
  const { value, problem } = usePolledJson<MachineUsageBody>(`v1/machines/${id}/use`, id, 5000);
  const gauge = (
    title: string,
    resource: 'cpus' | 'memoryBytes',
    write: (amount: number) => string,
  ) => {
    const amounts = { used: value?.[resource], reserved: promised[resource] };
    return (
      <section>
        <h2>
          {title} <small>{write(capacity[resource])}</small>
        </h2>
        {Object.entries(amounts).map(([what, amount]) => (
          <label>
            {what}
            <progress value={amount ?? 0} max={capacity[resource] || 1} />
            <span>{amount == null ? 'unknown' : write(amount)}</span>
          </label>
        ))}
      </section>
    );
  };
  return (
    <>
      <div class="gauges">
        {gauge('CPUs', 'cpus', formatNumber)}
        {gauge('Memory', 'memoryBytes', formatBytes)}
      </div>
      <ErrorMessage of={problem} />
    </>
  );
}
