import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { databaseBehind, hasChosenPublicPorts } from '@muster/core/options/database-ports';
import { firewallPortsOf } from '@muster/core/options/public-ports';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { Harm } from './harms.ts';
import { portWord } from '../firewall/render-firewall.ts';

interface NamedFile {
  readonly name: string;
  readonly text: string;
}

const isCompose = (text: string): boolean => text.includes('\n[X-Compose]\n');

/** Finds the ports of a Compose service's database that outsiders reach, although its file does not say so. */
export function exposedDatabasePorts({ firewall }: ClusterSnapshot, { name, text }: NamedFile) {
  const file = isCompose(text) && text.includes('\nPublishPort=') ? tryParseUnitFile(text) : null;
  if (file === null) return [];
  const { open, closed, unknown } = firewallPortsOf(name, text);
  const fixed = [...(hasChosenPublicPorts(file) ? [] : open), ...(firewall?.isOn ? [] : closed)];
  return [
    ...fixed.map((claim) => ({ line: claim.option, port: portWord(claim) })),
    ...unknown.map((line) => ({ line, port: null })),
  ].flatMap(({ line, port }) => {
    const database = databaseBehind(file, line);
    return database === undefined ? [] : { database, port };
  });
}

/** Finds the ports that new files would open to outsiders without saying so. */
export function openPortHarms(snapshot: ClusterSnapshot, written: readonly NamedFile[]): Harm[] {
  return written.flatMap((unit) => {
    if (!unit.text.includes('\nPublishPort=')) return [];
    const stored = snapshot.units.get(unit.name) ?? snapshot.units.get(templateOrName(unit.name));
    const before = snapshot.files.get(stored?.hash ?? '') ?? '';
    if (isCompose(unit.text)) return snapshot.firewall?.isOn ? [] : unclosedPortHarms(unit, before);
    return snapshot.firewall?.isOn ? unknownPortHarms(unit, before) : [];
  });
}

/** Finds the ports that only look closed: new ones of databases, and those that the file newly closes. */
function unclosedPortHarms({ name, text }: NamedFile, before: string): Harm[] {
  const [was, now] = [firewallPortsOf(name, before), firewallPortsOf(name, text)];
  const [wasOpen, wasClosed] = [new Set(was.open.map(portWord)), new Set(was.closed.map(portWord))];
  const file = tryParseUnitFile(text) ?? { options: [] };
  const added = now.closed
    .map((claim) => ({ port: portWord(claim), database: databaseBehind(file, claim.option) }))
    .filter(({ port, database }) => !wasClosed.has(port) && (database ?? wasOpen.has(port)));
  const [first] = added;
  if (first === undefined) return [];
  const ports = added.map(({ port }) => port);
  const message = `without the firewall, anyone could reach ${first.database ?? 'it'} at port ${ports.join(', ')}: remove that from "ports" if only this project needs it, begin it with 127.0.0.1:, or run "musterctl cluster set firewall=on"`;
  const consent = `"PublicPorts: ${[...now.open.map(portWord), ...ports].join(' ')}"`;
  return [{ unit: name, message, consent, place: "the service's x-muster" }];
}

/** A line with an address says who may connect. A template's specifiers are judged in its instances. */
function unknownPortHarms({ name, text }: NamedFile, before: string): Harm[] {
  const deployed = firewallPortsOf(name, before).unknown;
  return firewallPortsOf(name, text)
    .unknown.filter((line) => !/=(?:\d+\.|\[)|%/.test(line))
    .map((line) => ({
      unit: name,
      message: `the firewall cannot close ${line}: name the machine's port, as in 8080:80, or the address 127.0.0.1`,
      consent: 'the address 0.0.0.0',
      place: 'that line, as in 0.0.0.0::80',
      isDeployed: deployed.includes(line),
    }));
}
