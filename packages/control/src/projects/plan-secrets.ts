import { hash as hashOf } from 'node:crypto';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PortSpan, ProjectLimits } from '@muster/core/model/limits';
import type { WantedUnit } from '@muster/core/model/project';
import { secretPortRange } from '@muster/core/model/route';
import { generatedSecretsOf } from '@muster/core/options/generated-secrets';
import type { GeneratedSecret } from '@muster/core/options/generated-secrets';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { unitFactsIn, unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { optionValues, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { RequestError } from '../common/errors.ts';
import { unitFilesInUse } from '../limits/live-files.ts';

interface Content {
  readonly units: ReadonlyMap<string, WantedUnit>;
  readonly files: ReadonlyMap<string, string>;
}

export interface PlannedSecret extends GeneratedSecret {
  readonly unit: string;
  /** The value of `{port}`. It is absent if the template does not have that placeholder. */
  readonly port?: number;
  /** The port was chosen for this plan, so another project can still take it. */
  readonly isNewPort?: boolean;
}

/**
 * Lists the secrets of `GenerateSecret=`, and chooses the ports that they do not have yet. Pure.
 * @throws {MusterError} if two units describe a secret differently, or if no port is free
 */
export function planGeneratedSecrets(
  snapshot: ClusterSnapshot,
  content: Content,
  limits: ProjectLimits | null,
): PlannedSecret[] {
  const planned = new Map<string, PlannedSecret>();
  for (const [unit, { hash }] of content.units) {
    const text = content.files.get(hash) ?? '';
    if (!text.includes('\nGenerateSecret=')) continue;
    const secrets = generatedSecretsOf(parseUnitFile(text));
    const withPort = secrets.filter(({ template }) => template.includes('{port}'));
    const { resources } = unitFactsIn(content, unit, hash).requirements;
    const [known] = resources?.hasAutoPort
      ? withPort.flatMap(({ name }) => snapshot.credentials.get(name)?.port ?? [])
      : fixedPorts(unit, text);
    const others = [...planned.values()].flatMap(({ port }) => port ?? []);
    const choose = () =>
      choosePort(unit, limits, [...takenPorts(snapshot, content, unit, limits), ...others]);
    for (const secret of secrets) {
      assertSameSecret(planned.get(secret.name), { ...secret, unit });
      const port = withPort.includes(secret) && { port: known ?? choose(), isNewPort: !known };
      planned.set(secret.name, { ...secret, unit, ...port });
    }
  }
  return [...planned.values()];
}

function assertSameSecret(first: PlannedSecret | undefined, second: PlannedSecret): void {
  if (first === undefined) return;
  if (first.template === second.template && !/\{(?:host|port)\}/.test(first.template)) return;
  throw new InvalidInputError(
    `${first.unit} and ${second.unit} generate different values for ${first.name}: keep GenerateSecret= in one of them`,
  );
}

function fixedPorts(unit: string, text: string | undefined): number[] {
  return unitFactsOf(unit, text).requirements.resources?.ports.map(({ port }) => port) ?? [];
}

function portsIn({ first, last }: PortSpan): number[] {
  return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
}

/** Returns the ports that others have on any machine, so that the unit can be restored anywhere. */
function takenPorts(
  snapshot: ClusterSnapshot,
  { units, files }: Content,
  unit: string,
  limits: ProjectLimits | null,
): number[] {
  const wanted = [...units].map(([name, { hash }]) => ({ name, text: files.get(hash) }));
  const declared = [...wanted, ...unitFilesInUse(snapshot).filter(({ name }) => name !== unit)];
  const states = [...snapshot.states.values()].flatMap((copies) => [...copies.values()]);
  const confined = [...snapshot.limits.values()].filter(
    ({ project }) => project !== limits?.project && project !== limits?.pool,
  );
  return [
    ...declared.flatMap(({ name, text }) => fixedPorts(name, text)),
    ...[...states, ...snapshot.credentials.values()].flatMap(({ port }) => port ?? []),
    ...confined.flatMap(({ ports }) => ports.flatMap(portsIn)),
  ];
}

/**
 * The search begins at a hash of the name, so that another project's apply rarely changes a plan.
 * A confined project gets its lowest port, because machines pick its automatic ports from the top.
 */
function choosePort(unit: string, limits: ProjectLimits | null, taken: readonly number[]): number {
  const ports = (limits?.ports ?? [secretPortRange]).flatMap(portsIn);
  const start = limits === null ? parseInt(hashOf('sha1', unit).slice(0, 8), 16) % ports.length : 0;
  const used = new Set(taken);
  const free = [...ports.slice(start), ...ports.slice(0, start)].find((port) => !used.has(port));
  if (free !== undefined) return free;
  const remedy = 'write a number in Ports=, or remove a generated secret that is no longer used';
  throw new RequestError('refused', `no port is free for ${unit}: ${remedy}`);
}

/** Writes a port into a unit file, in place of `Ports=auto` and as `$PORT`. It can be repeated. */
export function withFixedPort(text: string, port: number): string {
  const file = parseUnitFile(text);
  const options = file.options.map((option) =>
    option.section === 'X-Fleet' && option.name === 'Ports'
      ? { ...option, value: option.value.replace(/\bauto\b/gi, `${port}`) }
      : option,
  );
  const value = `PORT=${port}`;
  if (!optionValues(file, 'Service', 'Environment').includes(value))
    options.push({ section: 'Service', name: 'Environment', value });
  return serializeUnitFile({ options });
}
