import { credentialNameProblem, isProxyCredential } from '../model/credential.ts';
import { isSystemdTrue, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';
import { reachablePorts } from './network-name.ts';
import { fleetSection, lastFleetLine } from './option-values.ts';
import type { UnitResources } from './resources.ts';

/** A secret that an apply creates if it is not set. */
export interface GeneratedSecret {
  readonly name: string;
  /** The value, with placeholders such as `{random}`. */
  readonly template: string;
  /** The common name in `{keypair:NAME}`. */
  readonly commonName?: string | undefined;
  /** The secret from which `{certificate}` is taken. */
  readonly certificateFrom?: string | undefined;
}

/** The template for a private key of ssh. */
export const sshKeyTemplate = '{sshkey}';

/** Reads `GenerateSecret=NAME [TEMPLATE]`. Lines with the same name are the lines of one value. */
export function generatedSecretsOf(file: UnitFile): GeneratedSecret[] {
  const lines = optionValues(file, fleetSection, 'GenerateSecret').map((line) => {
    const [, name = '', template = '{random}'] = /^(\S+)(?:\s+(.+))?$/s.exec(line) ?? [];
    return { name, template };
  });
  const secrets: GeneratedSecret[] = [];
  for (const [name, same] of Map.groupBy(lines, (line) => line.name)) {
    const template = same.map((line) => line.template).join('\n');
    const [, commonName] = /\{keypair:([\w.-]{1,64})\}/.exec(template) ?? [];
    const pair = secrets.findLast((each) => each.commonName !== undefined);
    const certificateFrom = template.includes('{certificate}') ? pair?.name : undefined;
    secrets.push({ name, template, commonName, certificateFrom });
  }
  return secrets;
}

export function generatedSecretProblems(
  file: UnitFile,
  unit: string,
  resources: UnitResources | null,
): string[] {
  return generatedSecretsOf(file).flatMap((secret) => {
    const { name, template } = secret;
    const problem =
      credentialNameProblem(name) ??
      (isProxyCredential(name) ? 'this name belongs to the proxy' : null) ??
      placeholderProblem(secret) ??
      (/\{(?:host|port)\}/.test(template) ? addressProblem(file, unit, resources) : null);
    return problem === null ? [] : `GenerateSecret=${name}: ${problem}`;
  });
}

function placeholderProblem({
  template,
  commonName,
  certificateFrom,
}: GeneratedSecret): string | null {
  if (template === sshKeyTemplate) return null;
  if (template.includes(sshKeyTemplate)) return `${sshKeyTemplate} must be the whole value`;
  const known = ['{random}', '{host}', '{port}', '{certificate}', `{keypair:${commonName}}`];
  const used: string[] = template.match(/\{(?:\w+|keypair:[^}]*)\}/g) ?? [];
  const unknown = used.find((each) => !known.includes(each));
  if (unknown !== undefined)
    return `${unknown} is not known: write {random}, {host}, {port}, {keypair:NAME} or {certificate}`;
  if (used.includes('{certificate}') && certificateFrom === undefined)
    return '{certificate} needs an earlier secret with {keypair:NAME} in this unit';
  if (used.length > 0) return null;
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
  if (isSystemdTrue(lastFleetLine(file, 'RouteOnly')))
    return '{host} and {port} need a name in .muster: remove RouteOnly=';
  if (resources?.hasAutoPort && optionValues(file, 'Container', 'PublishPort').length > 0)
    return 'a container needs a fixed port in PublishPort= instead of Ports=auto';
  return null;
}
