import type { Several } from '@muster/core/browser';
import { groupBy } from '@muster/core/browser';
import { useMemo, useState } from 'preact/hooks';
import { machineName, noteOf } from '../model/cluster.ts';
import type { Cluster, Unit } from '../model/cluster.ts';
import { isWrong, labelOf, statuses, worse, wrongFirst } from '../model/status.ts';
import type { Status } from '../model/status.ts';
import {
  count,
  dotted,
  groupOf,
  hasWords,
  instanceOf,
  isTemplate,
  naturally,
  number,
  shortName,
  wordsOf,
} from '../model/text.ts';
import { machineHref, param, unitHref } from '../parts/address.ts';
import { choice, Choices, Limited } from '../parts/controls.tsx';
import { CopyState } from '../parts/copy-row.tsx';
import { usePage } from '../parts/hooks.ts';
import { Mark, Sentence, Text } from '../parts/text.tsx';

interface Group {
  readonly name: string;
  readonly units: Several<Unit>;
  readonly status: Status;
}

export function UnitsView() {
  const { cluster } = usePage();
  const query = param('q');
  const lists = useMemo(() => search(cluster, wordsOf(query)), [cluster, query]);
  const chosen = lists.get(choice());
  const groups = useMemo(() => groupsOf(chosen ?? []), [chosen]);
  const isNarrowed = (query !== '' || choice() !== 'all') && groups.length <= 3;
  return (
    <>
      <h1>Units</h1>
      <div class="tools">
        <Choices lists={lists} />
      </div>
      <FoundMachines words={wordsOf(query)} />
      <div class="rows wide" key={`${query} ${choice()}`}>
        <Limited items={groups} first={100}>
          {(group) =>
            group.units.length === 1 ? (
              <UnitRow key={group.name} unit={group.units[0]} />
            ) : (
              <GroupRow key={group.name} group={group} startsOpen={isNarrowed} />
            )
          }
        </Limited>
      </div>
      {groups.length === 0 && (
        <p class="quiet">
          {cluster.units.size === 0
            ? 'There are no units yet. musterctl start FILE brings one.'
            : 'No unit matches.'}
        </p>
      )}
    </>
  );
}

/** Returns the matching units for each status filter. Templates with instances are hidden. */
function search(cluster: Cluster, words: readonly string[]): Map<string, Unit[]> {
  const units = [...cluster.units.values()];
  const inUse = new Set(
    units.flatMap(({ body: { name } }) => (groupOf(name) === name ? [] : groupOf(name))),
  );
  const textOf = ({ body, copies }: Unit): string =>
    `${body.name} ${body.description ?? ''} ${copies.map(({ machine }) => machineName(cluster, machine)).join(' ')}`;
  const found = units.filter(
    (unit) => !inUse.has(unit.body.name) && (words.length === 0 || hasWords(textOf(unit), words)),
  );
  const byFilter = groupBy(found, ({ status }) => (isWrong(status) ? 'wrong' : labelOf(status)));
  const filters = ['wrong', 'changing', 'up', 'not running'];
  return new Map([
    ['all', found],
    ...filters.map((name): [string, Unit[]] => [name, byFilter.get(name) ?? []]),
  ]);
}

function groupsOf(found: readonly Unit[]): Group[] {
  return [...groupBy(found, ({ body }) => groupOf(body.name))]
    .map(([name, units]) => ({
      name,
      units,
      status: units.map(({ status }) => status).reduce(worse),
    }))
    .sort(wrongFirst);
}

function FoundMachines({ words }: { words: readonly string[] }) {
  const { machines } = usePage().cluster;
  if (words.length === 0) return null;
  const found = [...machines.values()].filter(
    ({ id, name, known }) =>
      hasWords(`${name} ${known?.address ?? ''}`, words) ||
      (words.join('').length >= 8 && id.startsWith(words.join(''))),
  );
  return (
    <div class="rows">
      <Limited items={found} first={3}>
        {(machine) => (
          <div key={machine.id} class="row" data-row>
            <a class="name" href={machineHref(machine.id)}>
              <Text of={machine.name} limit={64} />
            </a>
            <span class="quiet">
              {dotted('machine', noteOf(machine), count(machine.copies.length, 'unit'))}
            </span>
          </div>
        )}
      </Limited>
    </div>
  );
}

function UnitRow({ unit: { body, copies, status } }: { unit: Unit }) {
  const [first] = copies;
  return (
    <div class="row" data-row>
      <a class="name" href={unitHref(body.name)}>
        <Mark of={status} />
        <Text of={shortName(body.name)} />
      </a>
      {copies.length > 1 ? <StatusBar of={copies} /> : first && <CopyState of={first} />}
      {!first && (
        <span class="quiet">
          {isTemplate(body.name) ? 'a template without instances' : 'on no machine'}
        </span>
      )}
      <Sentence of={copies.length > 1 ? count(copies.length, 'machine') : (first?.machine ?? '')} />
      <Text of={body.description?.replace(/%i/gi, instanceOf(body.name)) ?? ''} limit={120} />
    </div>
  );
}

function GroupRow({
  group: { name, units, status },
  startsOpen,
}: {
  group: Group;
  startsOpen: boolean;
}) {
  const [isOpen, setOpen] = useState(startsOpen);
  const shown = useMemo(
    () =>
      isOpen
        ? units.toSorted((a, b) => wrongFirst(a, b) || naturally(a.body.name, b.body.name))
        : [],
    [units, isOpen],
  );
  return (
    <>
      <div class="row" data-row>
        <button class="name" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          <Mark of={status} />
          <Text of={shortName(name)} />
        </button>
        <StatusBar of={units} />
        <span>{count(units.length, 'instance')}</span>
        <Text of={units[0].body.description?.replace(/%i/gi, '…') ?? ''} limit={120} />
      </div>
      {isOpen && (
        <div class="members">
          <Limited items={shown} first={50}>
            {(unit) => <UnitRow key={unit.body.name} unit={unit} />}
          </Limited>
        </div>
      )}
    </>
  );
}

function StatusBar({ of }: { of: readonly { readonly status: Status }[] }) {
  const groups = groupBy(of, ({ status }) => status);
  const parts = statuses
    .map((status) => ({ status, size: groups.get(status)?.length ?? 0 }))
    .filter(({ size }) => size > 0);
  return (
    <span class="quiet">
      <span class="status-bar">
        {parts.map(({ status, size }) => (
          <i class={status} style={{ flexGrow: size }} />
        ))}
      </span>
      {dotted(...parts.map(({ status, size }) => `${number(size)} ${labelOf(status)}`))}
    </span>
  );
}
