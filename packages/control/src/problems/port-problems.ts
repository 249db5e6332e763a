import { exposedDatabasePorts } from '../units/port-harms.ts';
import type { ProblemFinder } from './finder.ts';

export const findExposedDatabases: ProblemFinder = ({ snapshot }) =>
  [...snapshot.units.values()].flatMap(({ name, hash, desiredState, project }) => {
    if (desiredState === 'inactive') return [];
    const exposed = exposedDatabasePorts(snapshot, { name, text: snapshot.files.get(hash) ?? '' });
    const [first] = exposed;
    if (first === undefined) return [];
    const ports = exposed.flatMap(({ port }) => port ?? []).join(' ');
    const remedy = snapshot.firewall?.isOn
      ? `List the service's public ports in its x-muster, and apply the file, which restarts nothing. "PublicPorts: ''" closes all, and "PublicPorts: ${ports}" keeps this open.`
      : `Only the firewall closes ports: musterctl cluster set firewall=on\nTo keep this one open, add "PublicPorts: ${ports}" to the service's x-muster, and apply the file, which restarts nothing.`;
    return {
      subject: name,
      title: `${first.database} of ${name} is open to outsiders at ${ports ? `port ${ports}` : 'a random port'}`,
      why: 'Its Compose file does not say that the port is public.',
      remedy: ports
        ? remedy
        : 'Give the entry of "ports" a port of the machine, as in 5432:5432, or remove it.',
      units: [name],
      ...(project && { project: project.name }),
    };
  });
