import { yamlAliasTargets, yamlLimitProblem } from '@muster/core/text/yaml-limits';
import * as yaml from 'yaml';
import { isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument, visit } from 'yaml';
import type { Document, Node } from 'yaml';
import {
  configKeyNames,
  configKeys,
  configSections,
  environmentVariableOf,
  isConfigKey,
  suggestConfigKey,
  suggestEnvironmentVariable,
} from './config-keys.ts';
import type { ConfigKey } from './config-keys.ts';

/** The unparsed value of one key, from the file, the environment or the command line. */
export interface RawSetting {
  /**
   * The origin for error messages: `FILE:LINE`, the name of a variable, or a command-line option.
   */
  readonly where: string;
  /** One item for `text`, any number for `list`, `NAME=VALUE` items for `map`. */
  readonly items: readonly string[];
}

/** The settings of one source, and errors such as unknown keys. */
export interface RawSettings {
  readonly settings: ReadonlyMap<ConfigKey, RawSetting>;
  /** The error messages, one sentence each. */
  readonly problems: readonly string[];
}

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Limits the size of the file, because the YAML parser's check for duplicate keys takes quadratic
 * time. An entry counts as three words.
 */
const maxWords = 30_000;

/** `MUSTER_…` variables that belong to musterctl, and so are not reported as unknown. */
const foreignVariables: ReadonlySet<string> = new Set(['MUSTER_ENDPOINT']);

/** Reads `MUSTER_…` variables. Commas separate items. An empty variable counts as not set. */
export function readEnvironmentSettings(env: Environment): RawSettings {
  const keyOf = new Map(configKeyNames.map((key) => [environmentVariableOf(key), key]));
  const settings = new Map<ConfigKey, RawSetting>();
  const problems: string[] = [];
  for (const name of Object.keys(env).toSorted()) {
    const value = env[name];
    if (!name.startsWith('MUSTER_') || foreignVariables.has(name)) continue;
    const key = keyOf.get(name);
    if (key === undefined) {
      problems.push(
        `${name}: unknown variable; the nearest is ${suggestEnvironmentVariable(name)}`,
      );
    } else if (value !== undefined && value !== '') {
      const isText = configKeys[key].kind === 'text';
      const items = isText ? [value] : value.split(',').map((item) => item.trim());
      settings.set(key, { where: name, items });
    }
  }
  return { settings, problems };
}

/**
 * Reads a YAML file. Each scalar stays as it is written, so that `1.10` is not the number 1.1. Keys
 * without a value count as not set.
 * @param path - the file's name in messages
 */
export function readYamlSettings(path: string, text: string): RawSettings {
  const failure = (...problems: string[]): RawSettings => ({ settings: new Map(), problems });
  const excess = yamlLimitProblem(yaml, text, maxWords);
  if (excess !== null) return failure(`${path}: ${excess}`);
  const lines = new LineCounter();
  const document = parseDocument(text, { schema: 'failsafe', lineCounter: lines });
  const lineAt = (offset: number): string => `${path}:${lines.linePos(offset).line}`;
  if (document.errors.length > 0) {
    const blank = findWrongBlank(text);
    if (blank !== null) return failure(`${path}:${blank.line}: not valid YAML: ${blank.reason}`);
    const problems = document.errors.map((error) => {
      const [reason = ''] = error.message.split('\n');
      const what = reason.replace(/ at line \d+, column \d+:?$/, '');
      return `${lineAt(error.pos[0])}: not valid YAML: ${what}`;
    });
    return failure(...problems);
  }
  const walk = new YamlWalk(document, lineAt);
  if (document.contents !== null) walk.section('', document.contents, `${path}:1`);
  return walk;
}

/** Finds tabs and no-break spaces, because the library's messages do not name them. */
function findWrongBlank(text: string): { line: number; reason: string } | null {
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*#/.test(line)) continue;
    if (/^ *\t\s*\S/.test(line)) {
      return { line: index + 1, reason: 'the line is indented with a tab; use blanks' };
    }
    if (/^[^"'#]*[\u00A0\u2007\u202F]/.test(line)) {
      return { line: index + 1, reason: 'it holds a no-break space; use a plain one' };
    }
  }
  return null;
}

/** Whether all characters that could not be decoded are in comments. */
export function isDamagedInCommentsOnly(text: string): boolean {
  if (yamlLimitProblem(yaml, text, maxWords) !== null) return false;
  const document = parseDocument(text, { schema: 'failsafe' });
  let isWhole = document.errors.length === 0;
  visit(document, {
    Scalar: (_, { value }) => {
      if (/[\0\uFFFD]/.test(String(value))) isWhole = false;
    },
  });
  return isWhole;
}

/** Collects settings and problems while it walks through a document. */
class YamlWalk implements RawSettings {
  readonly settings = new Map<ConfigKey, RawSetting>();
  readonly problems: string[] = [];
  readonly #aliases: ReadonlyMap<unknown, Node>;
  readonly #lineAt: (offset: number) => string;

  constructor(document: Document.Parsed, lineAt: (offset: number) => string) {
    this.#aliases = yamlAliasTargets<Document, Node>(yaml, document);
    this.#lineAt = lineAt;
  }

  /** Reads a map of keys. @param name - the dotted path of the section, or '' for the whole file */
  section(name: string, node: unknown, where: string): void {
    const value = this.#resolve(node);
    if (isEmpty(value)) return;
    if (!isMap(value)) {
      const what = name === '' ? 'the file' : name;
      this.problems.push(`${where}: ${what} is ${describe(value)}; expected keys with values`);
      return;
    }
    for (const { key, value: child } of value.items) {
      const word = isScalar(key) ? String(key.value) : '?';
      const line = isScalar(key) && key.range ? this.#lineAt(key.range[0]) : where;
      this.#entry(name === '' ? word : `${name}.${word}`, child, line);
    }
  }

  #entry(path: string, node: unknown, where: string): void {
    if (isConfigKey(path)) this.#setting(path, node, where);
    else if (configSections.has(path)) this.section(path, node, where);
    else
      this.problems.push(`${where}: unknown key ${path}; the nearest is ${suggestConfigKey(path)}`);
  }

  #setting(key: ConfigKey, node: unknown, where: string): void {
    const value = this.#resolve(node);
    if (isEmpty(value)) return;
    const { kind, expected } = configKeys[key];
    const items = this.#items(kind, value);
    if (items?.every((item) => item !== null)) {
      this.settings.set(key, { where, items });
      return;
    }
    const shape = { text: '', list: 'a list of ', map: 'a map of ' }[kind];
    this.problems.push(`${where}: ${key} is ${describe(value)}; expected ${shape}${expected}`);
  }

  /** Returns the node's texts. Null stands for a node or item that is not of the expected kind. */
  #items(kind: 'text' | 'list' | 'map', node: Node | null): (string | null)[] | null {
    if (kind === 'text') return [scalarText(node)];
    if (kind === 'list') {
      if (!isSeq(node) || node.items.length === 0) return null;
      return node.items.map((item) => scalarText(this.#resolve(item)));
    }
    if (!isMap(node)) return null;
    return node.items.map(({ key, value }) => {
      const [name, text] = [scalarText(this.#resolve(key)), scalarText(this.#resolve(value))];
      return name === null || text === null ? null : `${name}=${text}`;
    });
  }

  #resolve(node: unknown): Node | null {
    if (isAlias(node)) return this.#aliases.get(node) ?? null;
    return isScalar(node) || isMap(node) || isSeq(node) ? node : null;
  }
}

function scalarText(node: Node | null): string | null {
  return isScalar(node) ? String(node.value) : null;
}

function isEmpty(node: Node | null): boolean {
  return node === null || (isScalar(node) && (node.value === '' || node.value === null));
}

function describe(node: Node | null): string {
  if (isMap(node)) return 'a map';
  if (isSeq(node)) return node.items.length === 0 ? 'an empty list' : 'a list';
  return JSON.stringify(scalarText(node) ?? '');
}
