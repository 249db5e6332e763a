import { CommandFailedError } from '../args/errors.ts';

/** Set by the build: the result of `readTemplates` in scripts/build/read-templates.mjs. */
declare const MUSTER_TEMPLATES: string | undefined;

/** Each stack is a folder of packages/cli/templates. */
export const stackNames = ['static', 'node', 'nextjs', 'django', 'php', 'binary', 'container'];

export interface StackTemplate {
  /** The files of the folder `units`, by their paths from the application's folder. */
  readonly units: ReadonlyMap<string, string>;
  /** The text of `.musterignore`, for a stack that sends the application's whole folder. */
  readonly ignore: string | undefined;
  /** The steps that the user has to take before the first deploy, one on each line. */
  readonly notes: string;
}

/** Returns a stack's files, with the project and host in place of the example's. */
export function fillStackTemplate(stack: string, project: string, host: string): StackTemplate {
  if (typeof MUSTER_TEMPLATES === 'undefined')
    throw new CommandFailedError('this musterctl was built without templates; use npm run build');
  const all: [path: string, text: string][] = JSON.parse(MUSTER_TEMPLATES);
  const fill = (text: string): string =>
    text.replace(/my-app(\.example\.com)?/g, (_, domain?: string) => (domain ? host : project));
  const files = new Map(
    all
      .filter(([path]) => path.startsWith(`${stack}/`))
      .map(([path, text]) => [fill(path.slice(stack.length + 1)), fill(text)]),
  );
  return {
    units: new Map([...files].filter(([path]) => path.startsWith('units/'))),
    ignore: files.get('.musterignore'),
    notes: files.get('NOTES.txt') ?? '',
  };
}
