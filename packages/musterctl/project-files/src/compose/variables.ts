import type { ComposeFindings, ComposeValue } from './values.ts';

type Expanded = Pick<ComposeValue, 'problem' | 'unset'> & { text: string; isSecret: boolean };
export type Lookup = (name: string) => string | undefined;

/** Linux passes no longer argument or variable to a program. */
const maxValueLength = 128 * 1024;
const maxNesting = 20;
const secretName =
  /pass|secret|token|key|salt|pepper|credential|private|jwt|hash|(?:pwd?|psk|auth)(?:_|$)/i;
const unsetRemedy = 'set it in .env or the environment, or give it a default';

/** Replaces `$NAME`, and `${NAME}` with its operators `-`, `+` and `?`. */
export function interpolate(source: string, lookup: Lookup, depth = 0): Expanded {
  const pattern = /\$(?:(\$)|([a-z_]\w*)|\{)/gi;
  const failed = (problem: string): Expanded => ({ text: source, isSecret: false, problem });
  const problems = new Set<string>();
  const unset: string[] = [];
  let [text, isSecret, position] = ['', false, 0];
  for (let found = pattern.exec(source); found !== null; found = pattern.exec(source)) {
    const [, dollar, bare] = found;
    let expression = bare ?? '';
    if ((dollar ?? bare) === undefined) {
      const end = closingBrace(source, pattern.lastIndex);
      if (end < 0 || depth > maxNesting) return failed(invalidExpression);
      expression = source.slice(pattern.lastIndex, end);
      pattern.lastIndex = end + 1;
    }
    const part: Expanded = dollar ? { text: '$', isSecret } : evaluate(expression, lookup, depth);
    if (part.problem !== undefined) problems.add(part.problem);
    unset.push(...(part.unset ?? []));
    text += source.slice(position, found.index) + part.text;
    isSecret ||= part.isSecret;
    position = pattern.lastIndex;
    if (text.length > maxValueLength) break;
  }
  text += source.slice(position);
  if (text.length > maxValueLength) return failed('a value can have 128 KiB: put it into a file');
  if (problems.size > 0) return failed([...problems].join('; '));
  return { text, isSecret, ...(unset.length > 0 && { unset }) };
}

const invalidExpression = 'write a variable as ${NAME} or ${NAME:-DEFAULT}, and a plain $ as $$';

function closingBrace(source: string, start: number): number {
  for (let at = start, open = 1; at < source.length; at++) {
    open += Number(source[at] === '{') - Number(source[at] === '}');
    if (open === 0) return at;
  }
  return -1;
}

function evaluate(expression: string, lookup: Lookup, depth: number): Expanded {
  const empty = { text: '', isSecret: false };
  const [, name, colon, operator, rest = ''] =
    /^([a-z_]\w*)(?:(:)?([-+?])(.*))?$/is.exec(expression) ?? [];
  if (name === undefined) return { ...empty, problem: invalidExpression };
  const value = lookup(name);
  const isSet = value !== undefined && (value !== '' || colon === undefined);
  if (operator === '+') return isSet ? interpolate(rest, lookup, depth + 1) : empty;
  if (isSet) return { text: value, isSecret: true };
  if (operator === '-') return interpolate(rest, lookup, depth + 1);
  if (operator === undefined && !secretName.test(name)) return { ...empty, unset: [name] };
  return { ...empty, problem: `the variable ${name} is not set: ${rest || unsetRemedy}` };
}

/**
 * Warns of the unset variables in and below a value. It refuses those that would shorten a secret,
 * or would put data in another place.
 */
export function reportUnsetVariables(
  value: ComposeValue,
  findings: ComposeFindings,
  key = '',
): void {
  const isRequired = secretName.test(key) || /^(?:volumes|source|name|x-muster)$/.test(key);
  for (const name of value.unset ?? []) {
    if (isRequired) findings.refuse(value, `the variable ${name} is not set: ${unsetRemedy}`);
    else findings.warn(value, `the variable ${name} is not set, so it is empty`);
  }
  for (const item of value.items ?? []) reportUnsetVariables(item, findings, key);
  // An empty option of x-muster, such as RouteAllow, could remove a protection.
  for (const [name, entry] of value.entries ?? [])
    reportUnsetVariables(entry, findings, key === 'x-muster' ? key : name);
}

const statement =
  /[ \t]*(?:#[^\n]*|(?:export[ \t]+)?([\w.[\]-]+)[ \t]*(?:[=:][ \t]*(?:(?:'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)")[ \t]*(?:#[^\n]*)?|(?![ \t'"])([^\n]*)))?)?(?:\n|$)/sy;
const escapes = new Map(
  Object.entries({ a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v', $: '$$' }),
);

/** Parses `.env` or an `env_file`. No message quotes the file, since any part may be a password. */
export function parseEnvFile(
  { path, text }: { readonly path: string; readonly text: string },
  outer: Lookup,
  findings: ComposeFindings,
): Map<string, ComposeValue> {
  const values = new Map<string, ComposeValue>();
  const lookup: Lookup = (name) => outer(name) ?? values.get(name)?.text;
  const pattern = new RegExp(statement);
  for (let line = 1; pattern.lastIndex < text.length;) {
    const place = { path, line };
    const [all, name, single, double, bare] = pattern.exec(text) ?? [];
    if (all === undefined) {
      findings.refuse(place, 'write NAME=VALUE, with no quotes or with quotes around all of it');
      break;
    }
    line += all.split('\n').length - 1;
    if (name === undefined) continue;
    const source =
      double?.replace(/\\([abfnrtv$"\\])/g, (_, sign: string) => escapes.get(sign) ?? sign) ??
      bare?.replace(/ #.*/s, '').trimEnd();
    const expanded = source === undefined ? undefined : interpolate(source, lookup);
    if ((expanded?.problem ?? expanded?.unset) !== undefined) {
      const remedy = 'to keep a $, put single quotes around the value';
      findings.refuse(place, `${name} uses an unset variable, or is over 128 KiB: ${remedy}`);
    }
    const value = expanded?.text ?? single?.replaceAll("\\'", "'") ?? outer(name);
    if (value !== undefined) values.set(name, { ...place, text: value, isSecret: true });
  }
  return values;
}
