import { useMemo, useState } from 'preact/hooks';
import { groupBy } from '@muster/core/runtime/group-by';
import type { NonEmptyArray } from '@muster/core/runtime/group-by';
import { templateOrName, parseUnitName } from '@muster/core/unit-file/unit-name';
import { machineBadge, machineName } from '../model/cluster.ts';
import type { Cluster, Unit } from '../model/cluster.ts';
import {
  isProblemStatus,
  problemsFirst,
  statusesWorstFirst,
  statusLabel,
  worseStatus,
} from '../model/status.ts';
import type { DisplayStatus } from '../model/status.ts';
import {
  containsAllWords,
  formatNumber,
  isTemplate,
  joinWithDots,
  naturalOrder,
  pluralize,
  shortUnitName,
  splitSearchWords,
} from '../model/text.ts';
import { FilterButtons, selectedFilter, ShowMoreList } from '../parts/controls.tsx';
import { CopyState, RowLink } from '../parts/copy-row.tsx';
import { usePage } from '../parts/hooks.ts';
import { LinkedText, StatusIcon, Text } from '../parts/text.tsx';
import { getUrlParam, machineHref, unitHref } from '../parts/url-hash.ts';

interface Group {
  readonly name: string;
  readonly units: NonEmptyArray<Unit>;
  readonly status: DisplayStatus;
}

export function UnitsView() {
  const { cluster } = usePage();
  const query = getUrlParam('q');
  const lists = useMemo(() => search(cluster, splitSearchWords(query)), [cluster, query]);
  const chosen = lists.get(selectedFilter());
  const groups = useMemo(() => groupsOf(chosen ?? []), [chosen]);
  const isNarrowed = (query !== '' || selectedFilter() !== 'all') && groups.length <= 3;
  return (
    <>
      <h1>Units</h1>
      <div class="tools">
        <FilterButtons lists={lists} />
      </div>
      <FoundMachines words={splitSearchWords(query)} />
      <ShowMoreList
        class="rows wide"
        key={`${query} ${selectedFilter()}`}
        items={groups}
        first={100}
      >
        {(group) =>
          group.units.length === 1 ? (
            <UnitRow key={group.name} unit={group.units[0]} />
          ) : (
            <GroupRow key={group.name} group={group} startsOpen={isNarrowed} />
          )
        }
      </ShowMoreList>
      {groups.length === 0 && (
        <p class="quiet">
          {cluster.units.size === 0
            ? 'There are no units yet. musterctl start FILE adds one.'
            : 'No unit matches.'}
        </p>
      )}
    </>
  );
}

/** Returns the matching units for each status filter. Templates with instances are hidden. */
function search(cluster: Cluster, words: readonly string[]): Map<string, Unit[]> {
  const units = [...cluster.units.values()];
  const instances = [...cluster.units.keys()].filter((name) => templateOrName(name) !== name);
  const inUse = new Set(instances.map(templateOrName));
  const textOf = ({ body, copies }: Unit): string =>
    `${body.name} ${body.description ?? ''} ${copies.map(({ machine }) => machineName(cluster, machine)).join(' ')}`;
  const found = units.filter(
    (unit) =>
      !inUse.has(unit.body.name) && (words.length === 0 || containsAllWords(textOf(unit), words)),
  );
  const byFilter = groupBy(found, ({ status }) =>
    isProblemStatus(status) ? 'wrong' : statusLabel(status),
  );
  const filters = ['wrong', 'changing', 'up', 'not running'];
  return new Map([
    ['all', found],
    ...filters.map((name): [string, Unit[]] => [name, byFilter.get(name) ?? []]),
  ]);
}

function groupsOf(found: readonly Unit[]): Group[] {
  return [...groupBy(found, ({ body }) => templateOrName(body.name))]
    .map(([name, units]) => ({
      name,
      units,
      status: units.map(({ status }) => status).reduce(worseStatus),
    }))
    .sort(problemsFirst);
}

function FoundMachines({ words }: { words: readonly string[] }) {
  const { machines } = usePage().cluster;
  if (words.length === 0) return null;
  const found = [...machines.values()].filter(
    ({ id, name, known }) =>
      containsAllWords(`${name} ${known?.address ?? ''}`, words) ||
      (words.join('').length >= 8 && id.startsWith(words.join(''))),
  );
  return (
    <ShowMoreList class="rows" items={found} first={3}>
      {(machine) => (
        <div key={machine.id} class="row" data-row>
          <a class="name" href={machineHref(machine.id)}>
            <Text of={machine.name} limit={64} />
          </a>
          <span class="quiet">
            {joinWithDots(
              'machine',
              machineBadge(machine),
              pluralize(machine.copies.length, 'unit'),
            )}
          </span>
        </div>
      )}
    </ShowMoreList>
  );
}

function UnitRow({ unit: { body, copies, status } }: { unit: Unit }) {
  const [first] = copies;
  return (
    <div class="row" data-row>
      <RowLink status={status} name={shortUnitName(body.name)} href={unitHref(body.name)} />
      {copies.length > 1 ? <StatusBar of={copies} /> : first && <CopyState of={first} />}
      {!first && (
        <span class="quiet">
          {isTemplate(body.name) ? 'a template without instances' : 'on no machine'}
        </span>
      )}
      <LinkedText
        of={copies.length > 1 ? pluralize(copies.length, 'machine') : (first?.machine ?? '')}
      />
      <Text
        of={body.description?.replace(/%i/gi, parseUnitName(body.name).instance ?? '') ?? ''}
        limit={120}
      />
    </div>
  );
}

function GroupRow({ group, startsOpen }: { group: Group; startsOpen: boolean }) {
  const { name, units, status } = group;
  const [isOpen, setOpen] = useState(startsOpen);
  const shown = useMemo(
    () =>
      isOpen
        ? units.toSorted((a, b) => problemsFirst(a, b) || naturalOrder(a.body.name, b.body.name))
        : [],
    [units, isOpen],
  );
  return (
    <>
      <div class="row" data-row>
        <button class="name" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          <StatusIcon of={status} />
          <Text of={shortUnitName(name)} />
        </button>
        <StatusBar of={units} />
        <span>{pluralize(units.length, 'instance')}</span>
        <Text of={units[0].body.description?.replace(/%i/gi, '…') ?? ''} limit={120} />
      </div>
      {isOpen && (
        <ShowMoreList class="members" items={shown} first={50}>
          {(unit) => <UnitRow key={unit.body.name} unit={unit} />}
        </ShowMoreList>
      )}
    </>
  );
}

function StatusBar({ of }: { of: readonly { readonly status: DisplayStatus }[] }) {
  const groups = groupBy(of, ({ status }) => status);
  const parts = statusesWorstFirst
    .map((status) => ({ status, size: groups.get(status)?.length ?? 0 }))
    .filter(({ size }) => size > 0);
  return (
    <span class="quiet">
      <span class="status-bar">
        {parts.map(({ status, size }) => (
          <i class={status} style={{ flexGrow: size }} />
        ))}
      </span>
      {joinWithDots(
        ...parts.map(({ status, size }) => `${formatNumber(size)} ${statusLabel(status)}`),
      )}
    </span>
  );
}
