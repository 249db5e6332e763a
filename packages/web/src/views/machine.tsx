import type { MachineBody, MachineUseBody } from '@muster/protocol';
import { useMemo } from 'preact/hooks';
import { ask } from '../live/calls.ts';
import { noteOf } from '../model/cluster.ts';
import type { Machine } from '../model/cluster.ts';
import { wrongFirst } from '../model/status.ts';
import { bytes, count, dotted, naturally, number, shortName } from '../model/text.ts';
import { drainSteps, updateStep } from '../model/under-way.ts';
import { unitHref } from '../parts/address.ts';
import { Limited } from '../parts/controls.tsx';
import { CopyRow } from '../parts/copy-row.tsx';
import { EventList } from '../parts/event-list.tsx';
import { useAnswer, usePage } from '../parts/hooks.ts';
import { StepCard } from '../parts/step-card.tsx';
import { Problem, Text } from '../parts/text.tsx';
import { UseTable } from '../parts/use-table.tsx';

export function MachineView({ id }: { id: string }) {
  const { cluster, log } = usePage();
  const events = useMemo(() => log.entries.filter((entry) => entry.machine === id), [log.entries]);
  const machine = cluster.machines.get(id);
  if (machine === undefined) return <h1>There is no such machine.</h1>;
  const { name, body, known, update } = machine;
  const copies = machine.copies.toSorted((a, b) => wrongFirst(a, b) || naturally(a.unit, b.unit));
  const leads = cluster.answers.summary.leader?.machine === id;
  return (
    <>
      <h1>
        <Text of={name} limit={256} />
        {noteOf(machine) && ` is ${noteOf(machine)}`}
      </h1>
      <p class="lead">
        <Text
          of={dotted(
            known?.address,
            leads && 'the leader',
            known && `musterd ${known.version}`,
            update?.version && `OS ${update.version}`,
            update?.kernel && `kernel ${update.kernel}`,
            id,
          )}
        />
      </p>
      <p class="metadata">
        <Limited items={Object.entries(known?.metadata ?? {})} first={20}>
          {([key, value]) => <Text of={`${key}=${value}`} limit={200} />}
        </Limited>
      </p>
      <Maintenance machine={machine} />
      <div class="columns">
        <div>
          {body && <Resources body={body} />}
          {body && <UseTable key={id} of="machine" name={id} />}
          <h2>{count(copies.length, 'unit')}</h2>
          <div class="rows">
            <Limited items={copies} first={100}>
              {(copy) => (
                <CopyRow
                  key={copy.unit}
                  copy={copy}
                  name={shortName(copy.unit)}
                  href={unitHref(copy.unit, id)}
                />
              )}
            </Limited>
          </div>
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
  const steps = drainSteps(usePage().cluster.answers).filter(({ subject }) => subject === id);
  if (update?.state === 'waiting')
    steps.push({ ...updateStep(update), state: 'waits for a reboot' });
  else if (update?.task === 'reboot') steps.push(updateStep(update));
  const { task, cordon, awaySince } = body ?? {};
  if (task?.state === 'drained')
    steps.push({ subject: id, state: `was drained by ${task.origin.by}`, since: task.since });
  if (cordon)
    steps.push({
      subject: id,
      state: `was cordoned by ${cordon.origin.by}`,
      why: cordon.reason ?? null,
    });
  if (awaySince)
    steps.push({
      subject: id,
      state: 'is away',
      since: awaySince,
      why: 'Its musterd was stopped. These are the last states that it reported.',
    });
  return (
    <div class="steps">
      {steps.map((step) => (
        <StepCard step={step} />
      ))}
    </div>
  );
}

function Resources({ body: { id, capacity, promised } }: { body: MachineBody }) {
  const { value, problem } = useAnswer(
    () => ask<MachineUseBody>(`v1/machines/${id}/use`),
    id,
    5000,
  );
  const gauge = (
    title: string,
    resource: 'cpus' | 'memoryBytes',
    write: (amount: number) => string,
  ) => {
    // `promised` is optional, because an older musterd does not report reserved resources.
    const amounts = { used: value?.[resource], promised: promised?.[resource] };
    return (
      <section>
        <h2>
          {title} <small>{write(capacity[resource])}</small>
        </h2>
        {Object.entries(amounts).map(([what, amount]) => (
          <label>
            {what}
            <progress value={amount ?? 0} max={capacity[resource] || 1} />
            <span>{amount == null ? 'not known' : write(amount)}</span>
          </label>
        ))}
      </section>
    );
  };
  return (
    <>
      <div class="gauges">
        {gauge('CPUs', 'cpus', number)}
        {gauge('Memory', 'memoryBytes', bytes)}
      </div>
      <Problem of={problem} />
    </>
  );
}
