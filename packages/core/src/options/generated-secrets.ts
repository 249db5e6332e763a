import { credentialNameProblem, isProxyCredential } from '../model/credential.ts';
import { groupBy } from '../runtime/group-by.ts';
import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';
import { reachablePorts } from './network-name.ts';
import { fleetSection } from './option-values.ts';
import type { UnitResources } from './resources.ts';

/** A secret that an apply creates if it is not set. */
export interface GeneratedSecret {
  readonly name: string;
  /** The value, with the placeholders `{random}`, `{host}` and `{port}`. */
  readonly template: string;
}

/** Reads `GenerateSecret=NAME [TEMPLATE]`. Lines with the same name are the lines of one value. */
export function generatedSecretsOf(file: UnitFile): GeneratedSecret[] {
  const lines = optionValues(file, fleetSection, 'GenerateSecret').map((line) => {
    const [, name = '', template = '{random}'] = /^(\S+)(?:\s+(.+))?$/s.exec(line) ?? [];
    return { name, template };
  });
  return [...groupBy(lines, ({ name }) => name)].map(([name, same]) => ({
    name,
    template: same.map(({ template }) => template).join('\n'),
  }));
}

export function generatedSecretProblems(
  file: UnitFile,
  unit: string,
  resources: UnitResources | null,
): string[] {
  return generatedSecretsOf(file).flatMap(({ name, template }) => {
    const problem =
      credentialNameProblem(name) ??
      (isProxyCredential(name) ? 'this name belongs to the proxy' : null) ??
      placeholderProblem(template) ??
      (/\{(?:host|port)\}/.test(template) ? addressProblem(file, unit, resources) : null);
    return problem === null ? [] : `GenerateSecret=${name}: ${problem}`;
  });
}

function placeholderProblem(template: string): string | null {
  const [unknown] = /\{(?!(?:random|host|port)\})\w+\}/.exec(template) ?? [];
  if (unknown !== undefined) return `${unknown} is not known: write {random}, {host} or {port}`;
  if (/\{\w+\}/.test(template)) return null;
  return 'the text after the name has no {random}: give each secret a line of its own';
}

function addressProblem(
  file: UnitFile,
  unit: string,
  resources: UnitResources | null,
): string | null {
  const { prefix } = parseUnitName(unit);
  if (unit !== `${prefix}.service` || reachablePorts(unit, resources).length === 0)
    return '{host} and {port} need a service with Ports= and a name in .muster, which is no template or instance';
  if (resources?.hasAutoPort && optionValues(file, 'Container', 'PublishPort').length > 0)
    return 'a container needs a fixed port in PublishPort= instead of Ports=auto';
  return null;
}
