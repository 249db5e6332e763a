import type { ControlContext } from '@muster/control/common/context';
import { allProjects } from '@muster/core/model/access';
import type { HttpExchange } from './exchange.ts';

type Readers = Pick<ControlContext, 'inspector' | 'confinedTo'>;

/**
 * Returns a context that limits reads of a status or journal to a deployer's project. The project
 * is passed to the unit's machine, which alone knows whether its host has a unit of that name. That
 * matters for a reader with `logs` too, whose project reserves no names.
 */
export function projectScopedContext<T extends Readers>(
  context: T,
  {
    caller,
    query,
  }: {
    readonly caller: Pick<HttpExchange['caller'], 'project' | 'logs'>;
    readonly query: URLSearchParams;
  },
): T {
  const project =
    caller.logs === undefined ? (caller.project ?? query.get('confined')) : allProjects;
  if (project === null) return context;
  const { inspector } = context;
  const confined: Readers = {
    inspector: {
      use: (units) => inspector.use(units),
      status: (unit) => inspector.status(unit, project),
      journal: (unit, asked, signal) => inspector.journal(unit, asked, signal, project),
    },
    confinedTo: project,
  };
  return { ...context, ...confined };
}
