import { readIfPresent } from './application-files.ts';

/** Returns the commands of the Procfile by their process types, such as `web`. */
export function readProcfile(): Map<string, string> {
  const lines = (readIfPresent('Procfile') ?? '').matchAll(/^[ \t]*([\w-]+)[ \t]*:[ \t]*(\S.*)/gm);
  return new Map([...lines].map(([, type = '', command = '']) => [type, command.trim()]));
}
