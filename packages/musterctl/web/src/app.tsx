import { useLayoutEffect } from 'preact/hooks';
import type { VersionBody } from '@muster/protocol/bodies';
import type { ClusterAutoRefresher } from './live/live-cluster.ts';
import type { Cluster } from './model/cluster.ts';
import { mainProblems, withHostNames } from './model/problems.ts';
import { formatTimeOfDay, sanitizeText } from './model/text.ts';
import { Header } from './parts/header.tsx';
import { PageContext, usePolledJson } from './parts/hooks.ts';
import { ShortcutsDialog } from './parts/keys.tsx';
import { Age, Text } from './parts/text.tsx';
import { parseUrlHash } from './parts/url-hash.ts';
import { ClusterView } from './views/cluster.tsx';
import { EventsView } from './views/events.tsx';
import { MachineView } from './views/machine.tsx';
import { OverviewView } from './views/now.tsx';
import { ProjectsView, ProjectView } from './views/project.tsx';
import { RoutesView } from './views/routes.tsx';
import { UnitView } from './views/unit.tsx';
import { UnitsView } from './views/units.tsx';

export function App({ live }: { live: ClusterAutoRefresher }) {
  const { cluster, log, rights, problem, isLockedOut } = live;
  const page = cluster && log && rights && !isLockedOut ? { cluster, log, rights } : null;
  const silentSince = cluster?.answers.summary.silentSince;
  const oldSince = page && (silentSince ?? (live.isOld ? live.answeredAt : null));
  // Without etcd, musterd still says what is wrong, so only its own silence outdates the problems.
  const verdict = live.isOld ? 'The data is out of date.' : cluster && verdictOf(cluster);
  const headline = verdict ?? (cluster && firstProblemTitle(cluster));
  useTab(
    page ? `${headline} · muster` : 'muster',
    page ? cluster?.answers.problems.total === 0 && oldSince === null : problem === null,
  );
  const { view, name } = parseUrlHash();
  useLayoutEffect(() => {
    // Move the keyboard focus to the new view, unless another element, like the search, has it.
    if (document.activeElement === document.body) document.querySelector('main')?.focus();
    scrollTo(0, 0);
  }, [view, name]);
  const hasRoutes = cluster?.answers.summary.counts.routes !== undefined;
  const contact = log?.isFollowing ? 'live' : 'polling';
  return (
    <>
      <Header
        contact={problem === null && oldSince === null ? contact : 'offline'}
        hasRoutes={hasRoutes}
      />
      {oldSince !== null && (
        <p class="old" role="alert">
          This data is from {formatTimeOfDay(oldSince)}, <Age since={oldSince} /> ago:{' '}
          <Text of={problem ?? (silentSince ? 'etcd does not answer' : 'there is no response')} />.
        </p>
      )}
      <main tabIndex={-1} key={`${view}/${name}`}>
        {page ? (
          <PageContext.Provider value={page}>{viewOf(view, name, verdict)}</PageContext.Provider>
        ) : (
          <NoPicture live={live} />
        )}
      </main>
      <p class="unseen" role="status">
        {headline}
      </p>
      <ShortcutsDialog hasRoutes={hasRoutes} />
    </>
  );
}

/** Returns the headline, or null if there are problems. */
function verdictOf({ answers: { problems } }: Cluster): string | null {
  return problems.total === 0 ? 'All is well.' : null;
}

function firstProblemTitle(cluster: Cluster): string {
  const [first] = mainProblems(cluster.answers.problems);
  return sanitizeText(withHostNames(cluster, first?.title ?? ''), 200);
}

function viewOf(view: string, name: string, verdict: string | null) {
  switch (view) {
    case 'projects':
      return <ProjectsView />;
    case 'units':
      return <UnitsView />;
    case 'events':
      return <EventsView />;
    case 'routes':
      return <RoutesView />;
    case 'cluster':
      return <ClusterView />;
    case 'unit':
      return <UnitView name={name} />;
    case 'project':
      return <ProjectView name={name} />;
    case 'machine':
      return <MachineView id={name} />;
    default:
      return <OverviewView verdict={verdict} />;
  }
}

function NoPicture({ live: { problem, isLockedOut } }: { live: ClusterAutoRefresher }) {
  if (problem === null) return <p class="lead">Loading the cluster …</p>;
  return (
    <>
      <h1>{isLockedOut ? 'The web UI needs a new link.' : 'The cluster cannot be read.'}</h1>
      <p class="lead">
        The reason: <Text of={problem} />.
      </p>
      {!isLockedOut && <DaemonStatus />}
      <p>
        {isLockedOut
          ? 'Press Enter where musterctl web runs, and open the link that it prints.'
          : 'The web UI keeps retrying.'}
      </p>
    </>
  );
}

/** Shows what musterd says about itself, which it also does without etcd. */
function DaemonStatus() {
  const { value } = usePolledJson<VersionBody>('v1/version', '', 15_000);
  return (
    <p class="lead">
      <Text of={value?.standing ?? ''} />
    </p>
  );
}

function useTab(title: string, isWell: boolean): void {
  useLayoutEffect(() => {
    document.title = title;
  }, [title]);
  useLayoutEffect(() => {
    document
      .querySelector('link[rel=icon]')
      ?.setAttribute('href', isWell ? 'well.svg' : 'wrong.svg');
  }, [isWell]);
}
