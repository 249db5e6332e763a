import { existsSync } from 'node:fs';
import { tryOrNull } from '@muster/core/runtime/errors';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readIfPresent } from './application-files.ts';
import type { ApplicationRequest } from './application-files.ts';
import { findTopDockerfile } from './find-dockerfile.ts';
import { mountValueNames } from './own-data-lines.ts';
import type { ProjectRecord } from './project-record.ts';
import { readWatchedInputs } from './project-record.ts';
import type { TemplateRequest } from './stack-templates.ts';

/** What `scriptChecksum` gives for the scripts that 0.6.0 has stored in folders without a record. */
const releasedScripts = {
  'build-nextjs.sh': '90aece9383797ce35ce4bf5484a89f7a9dc70ae37a2267c2ecefe503855a43ec',
  'build-node.sh': 'f3d9e0cc5c9d8a8d7a3699397f27cc11763f6a7c4510f41b48a87cada8a3253b',
  'build-python.sh': '00bcdefb22bbfb03a62aecd799cf78f6892c52b746199f57ab75c9561bf5737c',
  'redis.sh': '64a26a5c217f0879e804ddcb4e1f28d48e711615681223b5c9089a881d086b30',
  'postgres.sh': '13a680c10ee208bc251d4924e6736882d4b154627246c6462dc98837d635f3c9',
};

/** The first pattern that the web server's unit matches gives the stack. */
const stackPatterns = new Map([
  ['container', /^\[Container\]/m],
  ['django', /DJANGO_SETTINGS_MODULE/],
  ['nextjs', /^Files=.*\.next\//m],
  ['php', /^Files=server:/m],
  ['static', /Caddyfile/],
  ['node', /NODE_ENV=/],
  ['python', /PYTHONUNBUFFERED=/],
  ['binary', /^Files=.*\/server\b/m],
]);

/** Returns the path of the web server's unit, if it has the name that `new` gave it. */
export function findWebUnit(project: string): string | undefined {
  const paths = ['@.service', '.service', '@.container', '.container'].map(
    (end) => `units/${project}-web${end}`,
  );
  return paths.find((path) => existsSync(path));
}

/** Returns the request that would write the folder `units`, or null if `new` has not written it. */
export function inferRequest(): ApplicationRequest | null {
  const settings = readIfPresent('units/muster.yaml') ?? '';
  const project = /^project: *['"]?([a-z0-9-]+)/m.exec(settings)?.[1];
  const path = project && findWebUnit(project);
  const web = (path && readIfPresent(path)) ?? '';
  const [stack] = [...stackPatterns].find(([, pattern]) => pattern.test(web)) ?? [];
  if (project === undefined || stack === undefined) return null;

  const has = (name: string): boolean => existsSync(`units/${project}-${name}.service`);
  return {
    stack,
    project,
    host: /^Route=(\S+)/m.exec(web)?.[1] ?? `${project}.localhost`,
    databases: [
      ...(has('db') ? ['postgres' as const] : []),
      ...(has('redis') ? ['redis' as const] : []),
    ],
    databaseVariables: [],
    migrate: execLinesOf(project, 'migrate').map(shellCommandOf)[0],
    workers: execLinesOf(project, 'worker').map(shellCommandOf),
    cronLines: [],
    check: /^Check=(\/\S*)/m.exec(web)?.[1],
    build: /^build:/m.test(settings),
    dockerfile: /^images:(?! *local)/m.test(settings) ? dockerfileOf(web) : undefined,
    force: false,
  };
}

function dockerfileOf(web: string): string | undefined {
  return /^Image=build:\.\.\/(.+):context=/m.exec(web)?.[1] ?? findTopDockerfile();
}

/**
 * Returns a record for a folder that has none.
 * @param planned - what `request` gives today. It can have units from a Procfile that the folder lacks.
 */
export function inferRecord(request: ApplicationRequest, planned: TemplateRequest): ProjectRecord {
  const { project, stack } = request;
  const settings = readIfPresent('units/muster.yaml') ?? '';
  const hasSource = /^\s+source:/m.test(settings);
  if (planned.values['root'] !== '..' && !hasSource) {
    throw new CommandFailedError(
      'this is a member of a workspace, but its units build it alone: move "units" away, and run "musterctl new" again',
    );
  }
  const values = {
    ...planned.values,
    // A folder that 0.6.0 has stored lacks these lines, and --update adds them.
    ...Object.fromEntries(
      ['backup', 'sharesMounts', 'unlistedFiles', ...mountValueNames].map((key) => [key, false]),
    ),
    omitDev: planned.values['omitDev'] && settings.includes('--omit-dev'),
    migrate: execLinesOf(project, 'migrate')[0],
    sticky:
      stack !== 'php' &&
      ['service', 'container'].some((end) => existsSync(`units/${project}-web.${end}`)),
  };
  const jobs = execLinesOf(project, 'job').map((command, index) => {
    const timer = readIfPresent(`${numberedStem(project, 'job', index)}.timer`);
    return { command, calendars: timer?.match(/(?<=^OnCalendar=).*/gm) ?? [] };
  });
  const template = { ...planned, values, workers: execLinesOf(project, 'worker'), jobs };
  const scripts = Object.entries(releasedScripts).map(([name, sum]) => [
    `units/scripts/${name}`,
    sum,
  ]);
  const inputs = readWatchedInputs(request, template);
  return { request, template, inputs, scripts: Object.fromEntries(scripts) };
}

export function numberedStem(project: string, part: string, index: number): string {
  return `units/${project}-${part}${index === 0 ? '' : `-${index + 1}`}`;
}

/** Returns what the units PROJECT-PART, PROJECT-PART-2 and so on run. */
function execLinesOf(project: string, part: string): string[] {
  const lines: string[] = [];
  for (;;) {
    const stem = numberedStem(project, part, lines.length);
    const text = readIfPresent(`${stem}.service`) ?? readIfPresent(`${stem}.container`);
    if (text === null) return lines;
    lines.push(/^Exec(?:Start)?=(.*)/m.exec(text)?.[1] ?? '');
  }
}

/** Reverses `execLine`, as far as that is needed to tell which programs a command runs. */
function shellCommandOf(line: string): string {
  const word = /^sh -c (.*)/.exec(line)?.[1];
  if (word === undefined) return line.replace(/^\/srv\/[\w-]+-node\/bin\//, '');
  const command = word.startsWith('"') ? tryOrNull(() => String(JSON.parse(word))) : null;
  return (command ?? word).replace(/([$%])\1/g, '$1');
}
