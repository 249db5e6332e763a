import { readIfPresent } from './application-files.ts';

/** Returns the commands of the Procfile by their process types, such as `web`. */
export function readProcfile(text = readIfPresent('Procfile') ?? ''): Map<string, string> {
  const lines = text.matchAll(/^[ \t]*([\w-]+)[ \t]*:[ \t]*(\S.*)/gm);
  return new Map([...lines].map(([, type = '', command = '']) => [type, command.trim()]));
}

export function isWorkerType(type: string): boolean {
  return /^worker|worker$/.test(type);
}
