import { maxCredentialBytes } from '@muster/core/model/credential';
import { describeFsError } from '@muster/core/runtime/file-problem';
import { quoteWord } from './unit-builder.ts';
import type { UnitBuilder } from './unit-builder.ts';
import {
  entriesOf,
  isNull,
  isTrue,
  itemsOf,
  nameOf,
  refuse,
  textLike,
  textOf,
  composeValueAtPath,
} from './values.ts';
import type { ComposeValue } from './values.ts';
import { parseEnvFile } from './variables.ts';

/** podman's env files have neither quotes nor lines of more than 64 KiB. */
const fitsEnvFile = /^[^\r\n]{0,16000}$/;

/** Translates `env_file` and `environment`. */
export function addEnvironment(unit: UnitBuilder): void {
  const { findings, lookup } = unit.project;
  const variables = readEnvFiles(unit);
  for (const [name, value] of entriesOf(unit.get('environment'))) {
    const inherited = isNull(value) ? lookup(name) : undefined;
    const set = inherited === undefined ? value : { ...value, text: inherited, isSecret: true };
    variables.set(name, set);
  }
  let file = '';
  const sorted = [...variables].sort(([a], [b]) => (a < b ? -1 : 1));
  findings.each(sorted, ([name, value]) => {
    if (isNull(value)) return;
    const text = textOf(value);
    if (!/^[\w.:/[\]-]+$/.test(name))
      refuse(value, 'write the name of this variable with letters, digits and "_.-" only');
    if (!value.isSecret)
      unit.add(value, 'Container', { Environment: quoteWord(`${name}=${text}`) });
    else if (fitsEnvFile.test(text)) file += `${name}=${text}\n`;
    else {
      const secret = unit.addSecret(value, text);
      unit.add(value, 'Container', { Secret: `${secret},type=env,target=${name}` });
    }
  });
  if (file === '') return;
  const place = unit.get('environment') ?? unit.definition;
  unit.add(place, 'Container', {
    EnvironmentFile: `/run/credstore/${unit.addSecret(place, file)}`,
  });
}

function readEnvFiles(unit: UnitBuilder): Map<string, ComposeValue> {
  const { project } = unit;
  const variables = new Map<string, ComposeValue>();
  project.findings.each(itemsOf(unit.get('env_file')), (item) => {
    const long = item.entries && project.findings.fields(item, ['path', 'required']);
    const written = textOf(long?.path ?? item);
    const path = project.resolve(written);
    const exists = project.exists(path);
    if (!isTrue(long?.required, true)) project.inputs.set(written, exists);
    else if (!exists) refuse(item, `${path} does not exist: create it, or add "required: false"`);
    if (!exists) return;
    const lookup = (name: string) => variables.get(name)?.text ?? project.lookup(name);
    for (const [name, value] of parseEnvFile(project.readEnvFile(path), lookup, project.findings))
      variables.set(name, value);
  });
  return variables;
}

/** Translates `secrets` or `configs`. Both become secrets, which podman mounts as files. */
export function addSecretFiles(unit: UnitBuilder, kind: 'secrets' | 'configs'): void {
  const { findings, top } = unit.project;
  const byTarget = new Map<string, [ComposeValue, string]>();
  findings.each(itemsOf(unit.get(kind)), (item) => {
    const long = item.entries && findings.fields(item, ['source', 'target', 'uid', 'gid', 'mode']);
    const name = nameOf(long?.source ?? item);
    const definition = composeValueAtPath(top, kind, name);
    if (!definition) refuse(item, `${name} is not defined: add it to the top-level "${kind}"`);
    const file = long?.target ? textLike(long.target, /^[\w./@-]+$/, 'a plain path') : name;
    const target = file.replace(/^(?!\/)/, kind === 'secrets' ? '/run/secrets/' : '/');
    const settings = (['uid', 'gid', 'mode'] as const).flatMap((key) =>
      long?.[key]
        ? `${key}=${textLike(long[key], /^(?:0o)?\d+$/, 'a number').replace('o', '')}`
        : [],
    );
    const secret = secretOf(unit, name, definition);
    byTarget.set(target, [item, [secret, `target=${target}`, ...settings].join()]);
  });
  for (const [item, Secret] of byTarget.values()) unit.add(item, 'Container', { Secret });
}

function secretOf(unit: UnitBuilder, key: string, definition: ComposeValue): string {
  const { project } = unit;
  const keys = ['file', 'environment', 'content', 'external', 'name'] as const;
  const { file, environment, content, external, name } = project.findings.fields(definition, keys);
  if (isTrue(external)) return name ? nameOf(name) : key;
  if (content) return unit.addSecret(content, textOf(content));
  if (environment) {
    const value = project.lookup(nameOf(environment));
    if (value !== undefined) return unit.addSecret(environment, value);
    refuse(environment, `the variable ${environment.text} is not set: set it in .env`);
  }
  if (!file) refuse(definition, `${key} has no value: add "file", "environment" or "external"`);
  const path = project.resolve(textOf(file));
  try {
    return unit.addSecret(file, project.tree.read(path, maxCredentialBytes));
  } catch (error) {
    return refuse(file, `${path} cannot be read (${describeFsError(error).text}): provide it`);
  }
}
