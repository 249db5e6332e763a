import { escapeExpansions, oneLineJson, quoteWord } from './unit-builder.ts';
import type { UnitBuilder } from './unit-builder.ts';
import { isTrue, refuse, secondsOf, textLike, textOf, composeValueAtPath } from './values.ts';
import type { ComposeValue } from './values.ts';

const escapes: Record<string, string> = { n: '\n', t: '\t' };

/** Splits a command into words as Compose does, without expanding anything. */
function wordsOf(command: ComposeValue): readonly ComposeValue[] {
  if (command.items !== undefined) return command.items;
  const word = /(?:`[^`]*`|\$\([^()]*\)|[^ \t\r\n'"\\;&|<>]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+/gs;
  const source = textOf(command);
  // Compose would silently drop everything from an operator such as && on.
  if (source.replace(word, '').trim() !== '')
    refuse(
      command,
      `no shell runs this command: close its quotes, or write sh -c '…' for ; & | < >`,
    );
  return (source.match(word) ?? []).map((each) => ({
    ...command,
    text: each.replace(
      /(\\.)|'([^']*)'|"((?:[^"\\]|\\.)*)"/gs,
      (_, escaped?: string, single?: string, double?: string) =>
        single ??
        (escaped ?? double ?? '').replace(/\\(.)/gs, (__, sign: string) => escapes[sign] ?? sign),
    ),
  }));
}

/** Quadlet drops an empty word, and systemd takes a semicolon for the end of the command. */
const variablesByWord = new Map([
  ['', 'COMPOSE_EMPTY'],
  [';', 'COMPOSE_SEMICOLON'],
]);

export function translateServiceCommand(unit: UnitBuilder, command: ComposeValue): void {
  const words = wordsOf(command).map((word) => {
    const text = textOf(word);
    if (word.isSecret) return unit.hide(text);
    const variable = variablesByWord.get(text);
    if (variable === undefined) return quoteWord(text);
    unit.add(word, 'Service', { Environment: `${variable}=${text}` });
    return `\${${variable}}`;
  });
  if (words.length > 0) unit.add(command, 'Container', { Exec: words.join(' ') });
}

export function addEntrypoint(unit: UnitBuilder, entrypoint: ComposeValue): void {
  const words = wordsOf(entrypoint);
  const texts = words.map(textOf);
  const json = texts.join('') === '' ? '' : oneLineJson(texts);
  if (!words.some(({ isSecret }) => isSecret)) return unit.addFlag(entrypoint, 'entrypoint', json);
  unit.add(entrypoint, 'Container', { PodmanArgs: `--entrypoint=${unit.hide(json)}` });
}

export function isHealthCheckOff(check: ComposeValue | undefined): boolean {
  return (
    isTrue(composeValueAtPath(check, 'disable')) ||
    composeValueAtPath(check, 'test')?.items?.[0]?.text === 'NONE'
  );
}

/** Returns the settings of a health check with Compose's defaults. Times are in seconds. */
export function healthCheckTiming(check: ComposeValue | undefined) {
  const interval = secondsOf(composeValueAtPath(check, 'interval')) || 30;
  const timeout = Math.max(1, secondsOf(composeValueAtPath(check, 'timeout')) || 30);
  const startPeriod = secondsOf(composeValueAtPath(check, 'start_period'));
  const count = composeValueAtPath(check, 'retries');
  const retries = Number(count && textLike(count, /^\d{1,6}$/, 'a number')) || 3;
  const untilFailure = startPeriod + interval * (retries + 1) + timeout;
  const startLimit = Math.ceil(Math.min(3600, Math.max(30, untilFailure)));
  return { interval, timeout, startPeriod, retries, startLimit };
}

export function addHealthCheck(unit: UnitBuilder, check: ComposeValue): void {
  const { findings } = unit.project;
  const times = ['interval', 'timeout', 'start_period', 'start_interval'] as const;
  const { test, start_interval } = findings.fields(check, ['test', 'disable', 'retries', ...times]);
  if (isHealthCheckOff(check)) return unit.add(check, 'Container', { HealthCmd: 'none' });
  if (start_interval) findings.warn(start_interval, 'the check runs at "interval" from the start');
  if (!test) return adjustImageCheck(unit, check);
  const [kind = test, ...words] = test.items ?? [{ ...test, text: 'CMD-SHELL' }, test];
  if (!/^CMD(?:-SHELL)?$/.test(kind.text ?? '') || words.length === 0)
    refuse(test, 'begin this list with CMD or CMD-SHELL, followed by the command');
  const texts = [...(kind.text === 'CMD' ? [] : ['/bin/sh', '-c']), ...words.map(textOf)];
  // podman misreads a list that begins with CMD, and gives a list of one word to a shell.
  const command = /^[\w./-]+$/.test(texts.join(' ')) ? `CMD ${texts[0]}` : oneLineJson(texts);
  const { interval, timeout, startPeriod, retries } = healthCheckTiming(check);
  unit.add(test, 'Container', {
    HealthCmd: words.some((each) => each.isSecret) ? unit.hide(command) : escapeExpansions(command),
    HealthInterval: `${interval}s`,
    HealthTimeout: `${timeout}s`,
    HealthStartPeriod: `${startPeriod}s`,
    HealthRetries: retries,
  });
}

/** The machine adds the image's command, and those of its settings that the file does not have. */
function adjustImageCheck(unit: UnitBuilder, check: ComposeValue): void {
  const { interval, timeout, startPeriod, retries } = healthCheckTiming(check);
  const has = (key: string) => composeValueAtPath(check, key);
  unit.add(check, 'X-Compose', { ImageCheck: 'yes' });
  unit.add(check, 'Container', {
    ...(has('interval') && { HealthInterval: `${interval}s` }),
    ...(has('timeout') && { HealthTimeout: `${timeout}s` }),
    ...(has('start_period') && { HealthStartPeriod: `${startPeriod}s` }),
    ...(has('retries') && { HealthRetries: retries }),
  });
}
