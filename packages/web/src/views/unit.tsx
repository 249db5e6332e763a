import { groupBy, some } from '@muster/core/browser';
import type { ExplanationBody, UnitDetailBody } from '@muster/protocol';
import { useMemo, useRef, useState } from 'preact/hooks';
import { ask, unitPath } from '../live/calls.ts';
import { machineName } from '../model/cluster.ts';
import type { Copy, Unit } from '../model/cluster.ts';
import { wrongFirst } from '../model/status.ts';
import { dotted, instanceOf, isTemplate, naturally, plain, shortName } from '../model/text.ts';
import { machineHref, param, setParam } from '../parts/address.ts';
import { Limited, WordFilter } from '../parts/controls.tsx';
import { CopyRow } from '../parts/copy-row.tsx';
import { EventList } from '../parts/event-list.tsx';
import { useAnswer, usePage, useRightsOn } from '../parts/hooks.ts';
import { Journal } from '../parts/journal.tsx';
import { Problem, Sentence, Text } from '../parts/text.tsx';
import { UnitButtons } from '../parts/unit-buttons.tsx';
import { UseTable } from '../parts/use-table.tsx';

const wishes = { launched: 'meant to run', loaded: 'loaded, not started', inactive: 'only stored' };

export function UnitView({ name }: { name: string }) {
  const { cluster, log } = usePage();
  const rights = useRightsOn(name);
  const unit = cluster.units.get(name);
  const events = useMemo(() => log.entries.filter((entry) => entry.unit === name), [log.entries]);
  const nameOf = ({ machine }: Copy): string => machineName(cluster, machine) || 'no machine';
  const copies = (unit?.copies ?? cluster.copies.filter((copy) => copy.unit === name)).toSorted(
    (a, b) => wrongFirst(a, b) || naturally(nameOf(a), nameOf(b)),
  );
  const isKept = copies.some(({ state }) => state?.kept !== undefined);
  const unknown = isKept ? 'The backup does not know this unit.' : 'There is no such unit.';
  return (
    <>
      <h1>
        <Text of={shortName(name)} limit={256} />
      </h1>
      <p class="lead">
        <Text of={unit ? summaryOf(unit) : unknown} />
      </p>
      {unit && rights.canWrite && !isTemplate(name) && <UnitButtons unit={unit} />}
      <div class="columns">
        {(unit || isKept) && (
          <div>
            {copies.length > 0 && <h2>Where</h2>}
            <div class="rows">
              <Limited items={copies} first={6}>
                {(copy) => (
                  <CopyRow
                    key={copy.machine}
                    copy={copy}
                    name={nameOf(copy)}
                    href={copy.machine === null ? undefined : machineHref(copy.machine)}
                  />
                )}
              </Limited>
            </div>
            {copies.length > 0 && <UseTable key={name} of="unit" name={name} />}
            {rights.canInspect && <JournalSection unit={name} copies={copies} />}
            {unit && <WhyHere unit={unit} />}
            {unit && rights.canInspect && <FileSection unit={unit} />}
          </div>
        )}
        <aside>
          <h2>Events</h2>
          <EventList entries={events} first={12} />
        </aside>
      </div>
    </>
  );
}

function summaryOf({
  body: { name, description, desiredState, isGlobal, project, origin },
}: Unit): string {
  return dotted(
    description && plain(description, 200).replace(/%i/gi, instanceOf(name)),
    wishes[desiredState],
    isGlobal && 'global',
    project && `project ${project}`,
    `last changed by ${origin.by}`,
  );
}

function JournalSection({ unit, copies }: { unit: string; copies: readonly Copy[] }) {
  const { cluster } = usePage();
  const machines = copies.flatMap(({ state }) => state?.machine ?? []);
  // Remember the shown machine, so that the journal does not switch when copies are reordered.
  const shown = useRef('');
  const machine =
    [param('machine'), shown.current].find((id) => machines.includes(id)) ?? machines[0];
  if (machine === undefined) return null;
  shown.current = machine;
  return (
    <section>
      <div class="tools">
        <h2>Journal</h2>
        {machines.length > 1 && (
          <select
            aria-label="Machine"
            value={machine}
            onChange={(event) => setParam('machine', event.currentTarget.value)}
          >
            {machines.map((id) => (
              <option key={id} value={id}>
                {plain(machineName(cluster, id), 64)}
              </option>
            ))}
          </select>
        )}
        <WordFilter name="filter" label="Filter" hint="words in a line" />
      </div>
      <Journal key={machine} source={{ unit, machine }} filter={param('filter')} />
    </section>
  );
}

/** The label of each placement verdict, in display order. */
const verdicts: Readonly<Record<ExplanationBody['machines'][number]['verdict'], string>> = {
  holds: 'here',
  takes: 'next',
  leaves: 'leaving',
  released: 'old copy',
  absent: 'absent',
  able: 'possible',
  refuses: 'not possible',
  away: 'away',
  unreadable: 'unknown',
};

function WhyHere({ unit: { body, status } }: { unit: Unit }) {
  const key = `${body.revision} ${status} ${body.machines.length} ${body.machines[0]?.machine}`;
  const { value, problem } = useAnswer(
    () => ask<ExplanationBody>(`${unitPath(body.name)}/explanation`),
    key,
    15_000,
  );
  const order = Object.keys(verdicts);
  const lines = [
    ...groupBy(value?.machines ?? [], ({ verdict, reason }) => `${verdict} ${reason}`).values(),
  ];
  lines.sort(([a], [b]) => order.indexOf(a.verdict) - order.indexOf(b.verdict));
  return (
    <section class="explanation">
      <h2>{value && value.status !== 'placed' ? 'Why nowhere' : 'Why here'}</h2>
      <Problem of={problem} />
      {value &&
        [value.reason, ...value.notes].map((text) => (
          <p>
            <Sentence of={text} />
          </p>
        ))}
      <div class="rows">
        <Limited items={lines} first={6}>
          {(same) => (
            <div class="row" data-row>
              <Sentence
                of={some(
                  same.map(({ machine }) => machine),
                  2,
                )}
              />
              <span class="quiet">
                <Sentence of={dotted(verdicts[same[0].verdict], same[0].reason)} />
              </span>
            </div>
          )}
        </Limited>
      </div>
    </section>
  );
}

/** The file can contain secrets, so it is read only when somebody unfolds it. */
function FileSection({ unit }: { unit: Unit }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Unit file</summary>
      {isOpen && <FileText unit={unit} />}
    </details>
  );
}

function FileText({ unit: { body } }: { unit: Unit }) {
  const { value, problem } = useAnswer(
    () => ask<UnitDetailBody>(unitPath(body.name)),
    body.hash,
    60_000,
  );
  return value ? (
    <pre>
      <Text of={value.file ?? 'It is missing in etcd.'} limit={100_000} />
    </pre>
  ) : (
    <Problem of={problem} />
  );
}
