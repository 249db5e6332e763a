import { useMemo, useRef, useState } from 'preact/hooks';
import { groupBy } from '@muster/core/runtime/group-by';
import { shortList } from '@muster/core/text/first-few';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { PlacementExplainBody, UnitDetailBody } from '@muster/protocol/bodies';
import { unitApiPath } from '../live/requests.ts';
import { machineName } from '../model/cluster.ts';
import type { Copy, Unit } from '../model/cluster.ts';
import { problemsFirst } from '../model/status.ts';
import {
  isTemplate,
  joinWithDots,
  naturalOrder,
  sanitizeText,
  shortUnitName,
} from '../model/text.ts';
import { SearchField, ShowMoreList } from '../parts/controls.tsx';
import { CopyList } from '../parts/copy-row.tsx';
import { EventList } from '../parts/event-list.tsx';
import { usePage, usePolledJson, useRightsOnUnit } from '../parts/hooks.ts';
import { JournalViewer } from '../parts/journal.tsx';
import { ErrorMessage, LinkedText, Remark, Text } from '../parts/text.tsx';
import { UnitButtons } from '../parts/unit-buttons.tsx';
import { getUrlParam, machineHref, setUrlParam } from '../parts/url-hash.ts';
import { ResourceUsageTable } from '../parts/usage-table.tsx';

export function UnitView({ name }: { name: string }) {
  const { cluster, log } = usePage();
  const rights = useRightsOnUnit(name);
  const unit = cluster.units.get(name);
  const events = useMemo(() => log.entries.filter((entry) => entry.unit === name), [log.entries]);
  const nameOf = ({ machine }: Copy): string => machineName(cluster, machine) || 'no machine';
  const copies = (unit?.copies ?? cluster.copies.filter((copy) => copy.unit === name)).toSorted(
    (a, b) => problemsFirst(a, b) || naturalOrder(nameOf(a), nameOf(b)),
  );
  const linkOf = (copy: Copy) => ({
    name: nameOf(copy),
    href: copy.machine === null ? undefined : machineHref(copy.machine),
  });
  const isKept = copies.some(({ state }) => state?.kept !== undefined);
  const unknown = isKept ? 'The backup does not know this unit.' : 'There is no such unit.';
  return (
    <>
      <h1>
        <Text of={shortUnitName(name)} limit={256} />
      </h1>
      <p class="lead">
        <Text of={unit ? summaryOf(unit) : unknown} />
      </p>
      {unit && rights.canWrite && !isTemplate(name) && <UnitButtons unit={unit} />}
      <div class="columns">
        {(unit || isKept) && (
          <div>
            {copies.length > 0 && <h2>Machines</h2>}
            <CopyList copies={copies} first={6} linkOf={linkOf} />
            {copies.length > 0 && <ResourceUsageTable key={name} of="unit" name={name} />}
            {rights.canReadLogs && <JournalSection unit={name} copies={copies} />}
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

function summaryOf({ body }: Unit): string {
  const { name, description, desiredState, isGlobal, project, origin } = body;
  return joinWithDots(
    description &&
      sanitizeText(description, 200).replace(/%i/gi, parseUnitName(name).instance ?? ''),
    `desired state: ${desiredState}`,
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
    [getUrlParam('machine'), shown.current].find((id) => machines.includes(id)) ?? machines[0];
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
            onChange={(event) => setUrlParam('machine', event.currentTarget.value)}
          >
            {machines.map((id) => (
              <option key={id} value={id}>
                {sanitizeText(machineName(cluster, id), 64)}
              </option>
            ))}
          </select>
        )}
        <SearchField name="filter" label="Filter" hint="words in a line" />
      </div>
      <JournalViewer key={machine} source={{ unit, machine }} filter={getUrlParam('filter')} />
    </section>
  );
}

/** The label of each placement verdict, in display order. */
const verdicts: Readonly<Record<PlacementExplainBody['machines'][number]['verdict'], string>> = {
  holds: 'here',
  takes: 'next',
  leaves: 'leaving',
  released: 'released',
  absent: 'down',
  able: 'possible',
  refuses: 'not possible',
  away: 'away',
  unreadable: 'unknown',
};

function WhyHere({ unit: { body, status } }: { unit: Unit }) {
  const key = `${body.revision} ${status} ${body.machines.length} ${body.machines[0]?.machine}`;
  const path = `${unitApiPath(body.name)}/explanation`;
  const { value, problem } = usePolledJson<PlacementExplainBody>(path, key, 15_000);
  const order = Object.keys(verdicts);
  const machineOf = ({ machine }: { machine: string }): string => machine;
  const lines = [
    ...groupBy(value?.machines ?? [], ({ verdict, reason }) => `${verdict} ${reason}`).values(),
  ];
  lines.sort(([a], [b]) => order.indexOf(a.verdict) - order.indexOf(b.verdict));
  return (
    <section class="explanation">
      <h2>{value && value.status !== 'placed' ? 'Why it is not placed' : 'Why it is here'}</h2>
      <ErrorMessage of={problem} />
      {value &&
        [value.reason, ...value.notes].map((text) => (
          <p>
            <LinkedText of={text} />
          </p>
        ))}
      <ShowMoreList class="rows" items={lines} first={6}>
        {(same) => (
          <div class="row" data-row>
            <LinkedText of={shortList(same.map(machineOf), 2)} />
            <Remark of={joinWithDots(verdicts[same[0].verdict], same[0].reason)} />
          </div>
        )}
      </ShowMoreList>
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
  const path = unitApiPath(body.name);
  const { value, problem } = usePolledJson<UnitDetailBody>(path, body.hash, 60_000);
  return value ? (
    <pre>
      <Text of={value.file ?? 'It is missing in etcd.'} limit={100_000} />
    </pre>
  ) : (
    <ErrorMessage of={problem} />
  );
}
