import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { ScheduledJob } from './cron-line.ts';

/** Set by the build: the result of `readTemplates` in scripts/build/read-templates.mjs. */
declare const MUSTER_TEMPLATES: string | undefined;

/** Each stack is a folder of packages/musterctl/new-project/templates. */
export const stackNames = [
  'static',
  'node',
  'nextjs',
  'django',
  'python',
  'php',
  'binary',
  'container',
];

/** Each database is a folder of packages/musterctl/new-project/templates/parts. */
export const databaseNames = ['postgres', 'redis'] as const;
export type DatabaseName = (typeof databaseNames)[number];
const unitSuffixes: Record<DatabaseName, string> = { postgres: 'db', redis: 'redis' };

/**
 * A template has `{{name}}` for a value. The lines from `{{#name}}` to `{{/name}}` are kept only if
 * the value is set, and those after `{{^name}}` only if it is not. Such sections can be nested.
 */
export type TemplateValues = Readonly<Record<string, string | boolean | undefined>>;

export interface TemplateRequest {
  readonly stack: string;
  readonly project: string;
  readonly host: string;
  readonly databases: readonly DatabaseName[];
  /** The folders in parts that build the application. */
  readonly parts: readonly string[];
  /** `migrate` adds the job with that command, and `sticky` makes the web server a single unit. */
  readonly values: TemplateValues;
  /** The `ExecStart=` of each worker. */
  readonly workers: readonly string[];
  /** Their commands are values of `ExecStart=` too. */
  readonly jobs: readonly ScheduledJob[];
}

export interface StackTemplate {
  /** The files of the folder `units`, by their paths from the application's folder. */
  readonly units: ReadonlyMap<string, string>;
  /** The text of `.musterignore`, for a stack that sends the application's whole folder. */
  readonly ignore: string | undefined;
  /** The steps that the user has to take before the first deploy, one on each line. */
  readonly notes: string;
}

/** Returns the files of a stack, its build, its databases, and its other commands. */
export function fillStackTemplate(request: TemplateRequest): StackTemplate {
  const values: TemplateValues = { ...request.values, ...connectionValues(request) };
  const parts = [...request.parts, ...request.databases].map((name) => `parts/${name}`);
  const files = [request.stack, ...parts].flatMap((folder) =>
    fillFolder(folder, { ...request, values }),
  );

  // The other commands run among the web server's files, and with its variables.
  const [, web = ''] = files.find(([path]) => /-web@?\.\w+$/.test(path)) ?? [];
  const shared = {
    ...values,
    environment: web.match(/^(?:Environment\w*|LoadCredential|CacheDirectory)=.*/gm)?.join('\n'),
    container: web.match(/^(?:Image|PodmanArgs)=.*/gm)?.join('\n'),
    mounts: values['sharesMounts'] && web.match(/^(?:Volume|Tmpfs)=.*/gm)?.join('\n'),
    sharesVolumes: values['sharesMounts'] && values['sticky'],
    files: [values['jobFiles'] ?? web.match(/^Files=.*/m)?.[0], values['runtime']]
      .filter(Boolean)
      .join('\n'),
    django: request.stack === 'django',
  };
  files.push(...fillCommandUnits({ ...request, values: shared }));

  // A part can add lines to a file of the stack, as a build does to muster.yaml.
  const joined = new Map<string, string>();
  for (const [path, text] of files) joined.set(path, (joined.get(path) ?? '') + text);
  return {
    units: new Map([...joined].filter(([path]) => path.startsWith('units/'))),
    ignore: joined.get('.musterignore') || undefined,
    notes: joined.get('NOTES.txt') ?? '',
  };
}

/** The first worker is called PROJECT-worker, and the second PROJECT-worker-2. Jobs go likewise. */
function fillCommandUnits(request: TemplateRequest): [path: string, text: string][] {
  const prefix = request.stack === 'container' ? 'container-' : '';
  const fill = (part: string, index: number, more: TemplateValues) => {
    const suffix = index === 0 ? '' : `-${index + 1}`;
    return fillFolder(`parts/${part}`, {
      ...request,
      values: { ...request.values, ...more, suffix },
    }).map(([path, text]): [string, string] => [path.replace(/(?=\.\w+$)/, suffix), text]);
  };

  return [
    ...(request.values['migrate'] ? fill(`${prefix}migrate`, 0, {}) : []),
    ...request.workers.flatMap((command, index) => fill(`${prefix}worker`, index, { command })),
    ...request.jobs.flatMap(({ command, calendars }, index) => [
      ...fill(`${prefix}job`, index, { command }),
      ...fill('job-timer', index, {
        calendars: calendars.map((each) => `OnCalendar=${each}`).join('\n'),
      }),
    ]),
  ];
}

/** Returns the values that connect the application with its variables, databases and migration. */
function connectionValues({ project, databases, values }: TemplateRequest): TemplateValues {
  const stems = databases.map((name) => `${project}-${unitSuffixes[name]}`);
  const servers = stems.map((stem) => `${stem}.service`);
  return {
    ...Object.fromEntries(databases.map((name) => [name, true])),
    servers: servers.join(' '),
    after: [...servers, ...(values['migrate'] ? [`${project}-migrate.service`] : [])].join(' '),
    // The later file wins, so no imported variable replaces the URL of a database.
    variables: [
      `# "musterctl env set ${project} NAME" and "musterctl env import ${project} .env" write this file.`,
      `EnvironmentFile=-/run/credstore/${project}-env`,
      ...stems.map((stem) => `EnvironmentFile=/run/credstore/${stem}-url`),
    ].join('\n'),
  };
}

export function templateFileMode(text: string): number {
  return text.startsWith('#!') ? 0o777 : 0o666;
}

/** Returns the files as they are built in. Their paths begin with the folder. */
export function readTemplateFolder(folder: string): [path: string, text: string][] {
  if (typeof MUSTER_TEMPLATES === 'undefined')
    throw new CommandFailedError('this musterctl was built without templates; use npm run build');
  const all: [path: string, text: string][] = JSON.parse(MUSTER_TEMPLATES);
  return all.filter(([path]) => path.startsWith(`${folder}/`));
}

function fillFolder(folder: string, request: TemplateRequest): [path: string, text: string][] {
  return readTemplateFolder(folder).map(([path, text]) => {
    const name = fillTemplateText(path.slice(folder.length + 1), request);
    return [
      request.values['sticky'] ? name.replace('@', '') : name,
      fillTemplateText(text, request),
    ];
  });
}

/** The values are inserted last, so that nothing in a user's command is replaced. */
export function fillTemplateText(
  text: string,
  { project, host, values }: Pick<TemplateRequest, 'project' | 'host' | 'values'>,
): string {
  return keepSections(text, values)
    .replace(/my-app(\.example\.com)?/g, (_, domain?: string) => (domain ? host : project))
    .replace(/\{\{(\w+)\}\}/g, (_, name: string) => String(values[name]));
}

function keepSections(text: string, values: TemplateValues): string {
  const section = /^\{\{([#^])(\w+)\}\}\n(.*?)^\{\{\/\2\}\}\n/gms;
  return text.replace(section, (_, sign: string, name: string, lines: string) =>
    Boolean(values[name]) === (sign === '#') ? keepSections(lines, values) : '',
  );
}
