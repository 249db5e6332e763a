import { useRef, useState } from 'preact/hooks';
import { shortList } from '@muster/core/text/first-few';
import type { RoutesBody } from '@muster/protocol/bodies';
import { machineName } from '../model/cluster.ts';
import { concernsRoute } from '../model/problems.ts';
import {
  isProblemStatus,
  problemsFirst,
  statusByProxyState,
  statusOfRoute,
} from '../model/status.ts';
import type { Route, DisplayStatus } from '../model/status.ts';
import {
  containsAllWords,
  joinWithDots,
  naturalOrder,
  pluralize,
  shortUnitName,
  splitSearchWords,
} from '../model/text.ts';
import { SearchField, ShowMoreList } from '../parts/controls.tsx';
import { RowLink } from '../parts/copy-row.tsx';
import { usePage, usePolledJson } from '../parts/hooks.ts';
import { ErrorMessage, LinkedText, Remark, StatusIcon, Text } from '../parts/text.tsx';
import { getUrlParam, unitHref } from '../parts/url-hash.ts';

/** Routes are polled, because changes of addresses and proxy reports have no events. */
const everyMs = 2000;

export function RoutesView() {
  const { counts } = usePage().cluster.answers.summary;
  return (
    <>
      <h1>Routes</h1>
      {counts.routes === undefined ? <p class="quiet">No unit has a route.</p> : <AllRoutes />}
    </>
  );
}

function AllRoutes() {
  const { causes } = usePage().cluster.answers.problems;
  const hasProblem = (route: Route) => causes.some((each) => concernsRoute(each, route));
  // Remember the last response, so that it stays visible when a request fails.
  const last = useRef<RoutesBody | undefined>(undefined);
  const { value = last.current, problem } = usePolledJson<RoutesBody>('v1/routes', '', everyMs);
  last.current = value;
  if (value === undefined) return <ErrorMessage of={problem} />;
  const { routes, proxies, note } = value;
  const words = splitSearchWords(getUrlParam('q'));
  const found = routes
    .filter(({ name, units }) => containsAllWords(`${name} ${units.join(' ')}`, words))
    .map((route) => ({ route, status: statusOfRoute(route, proxies, hasProblem(route)) }))
    .sort(problemsFirst);
  return (
    <>
      <ErrorMessage of={problem ?? note} />
      <div class="tools">
        <SearchField name="q" label="Filter" hint="a host or unit" />
      </div>
      <ShowMoreList class="rows wide routes" items={found} first={100}>
        {(row) => (
          <RouteRow
            key={row.route.name}
            {...row}
            entries={proxies.length}
            startsOpen={found.length <= 3}
          />
        )}
      </ShowMoreList>
      {found.length === 0 && <p class="quiet">No route matches.</p>}
      {proxies.length > 0 && <Proxies of={value} />}
    </>
  );
}

function RouteRow(props: {
  route: Route;
  status: DisplayStatus;
  entries: number;
  startsOpen: boolean;
}) {
  const { name, units, up, wanted, copies, servedBy, certificate } = props.route;
  const [isOpen, setOpen] = useState(props.startsOpen);
  return (
    <>
      <div class="row" data-row>
        <button class="name" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          <StatusIcon of={props.status} />
          <Text of={name} />
        </button>
        <span class="quiet">
          {joinWithDots(
            wanted === 0 ? 'not running' : `${up} of ${wanted} up`,
            `${servedBy.length} of ${pluralize(props.entries, 'proxy', 'proxies')}`,
          )}
        </span>
        <LinkedText of={shortList(units, 2)} />
        <span>
          <Text of={certificate ? `certificate: ${certificate.summary}` : 'plain HTTP'} />
          {certificate?.note && <Remark class="why problem" of={certificate.note} />}
        </span>
      </div>
      {isOpen && (
        <ShowMoreList
          class="members"
          items={copies.toSorted((a, b) => naturalOrder(a.unit, b.unit))}
          first={50}
        >
          {(copy) => <RouteCopy key={`${copy.unit} ${copy.machine}`} of={copy} />}
        </ShowMoreList>
      )}
    </>
  );
}

function RouteCopy({ of }: { of: Route['copies'][number] }) {
  const { unit, machine, address, port, isUp, getsRequests } = of;
  const copies = usePage().cluster.units.get(unit)?.copies;
  const own = copies?.find((copy) => copy.machine === machine)?.status ?? 'changing';
  const mark = isUp ? 'up' : 'changing';
  const status = isProblemStatus(own) ? own : mark;
  return (
    <div class="row" data-row>
      <RowLink status={status} name={shortUnitName(unit)} href={unitHref(unit, machine)} />
      <span class="quiet">{getsRequests ? 'gets requests' : 'gets no requests'}</span>
      <LinkedText of={machine} />
      <Text of={`${address.includes(':') ? `[${address}]` : address}:${port ?? 'auto'}`} />
    </div>
  );
}

function Proxies({ of: { proxies, proxyUnit } }: { of: RoutesBody }) {
  const { cluster } = usePage();
  return (
    <>
      <h2>Ingress machines</h2>
      <div class="rows proxies">
        {proxies.map(({ machine, state, problem, refused, notes }) => (
          <div key={machine} class="row" data-row>
            <a class="name" href={unitHref(proxyUnit ?? '', machine)}>
              <StatusIcon
                of={problem !== null || refused.length > 0 ? 'failed' : statusByProxyState[state]}
              />
              <Text of={machineName(cluster, machine)} limit={64} />
            </a>
            <span class="quiet">
              {notes.length === 0 && 'up and current'}
              {notes.map((note) => (
                <Remark class="why" of={note} />
              ))}
            </span>
          </div>
        ))}
      </div>
    </>
  );
}
