import { posix } from 'node:path';
import { quoteWord } from '@muster/project-files/compose/unit-builder';
import { argumentsOf, parseDockerfile } from '@muster/project-files/dockerfile/parse-dockerfile';
import { isForDevelopment } from './find-dockerfile.ts';

/** Programs that read `$PORT` get this one, if their Dockerfile names none. */
const defaultPort = 8080;
const fpmPort = 9000;

/** The facts about a Dockerfile that the template for containers needs. */
interface DockerfileFacts {
  readonly port: number;
  /** Whether the port is only a guess, which the program gets as `$PORT`. */
  readonly setsPort: boolean;
  /** The stage to build, unless that is the last one. */
  readonly target: string | undefined;
  readonly workdir: string | undefined;
  readonly volumes: readonly string[];
  readonly warnings: readonly string[];
}

/** The settings of a build stage, including those that it inherits from an earlier one. */
interface Stage {
  readonly name: string;
  readonly variables: Map<string, string>;
  readonly ports: number[];
  readonly volumes: string[];
  workdir?: string | undefined;
  runsFpm?: boolean;
}

/**
 * Reads the last stage of a Dockerfile. It cannot know what an image in `FROM` exposes.
 * @param canTarget - whether an earlier stage may replace a last one that is for development
 */
export function readDockerfile(text: string, { canTarget = false } = {}): DockerfileFacts {
  const stages = stagesOf(text);
  const last = stages.at(-1) ?? emptyStage();
  const isProduction = ({ name }: Stage): boolean =>
    /(?:^|[-_])(?:prod|production|release|final|runtime|runner)$/.test(name);
  const target =
    canTarget && isForDevelopment(last.name) ? stages.findLast(isProduction) : undefined;
  const stage = target ?? last;
  const { port, setsPort, warnings } = choosePort(stage);
  if (isForDevelopment(stage.name))
    warnings.push(
      `The image is the last stage, ${stage.name}, which seems to be for development. Put the stage for production last.`,
    );
  const { workdir, volumes } = stage;
  return { port, setsPort, target: target?.name, workdir, volumes, warnings };
}

function choosePort({ variables, ports: exposed, runsFpm }: Stage) {
  const ports = exposed.filter((each) => !runsFpm || each !== fpmPort);
  const ofVariable = portOf(variables.get('PORT') ?? '');
  // An image that exposes HTTPS or a debugger too usually has its HTTP port before these.
  const named = ports.find((each) => each === ofVariable) ?? ports.find((each) => each !== 443);
  const port = named ?? ofVariable ?? defaultPort;
  const setsPort = named === undefined && ofVariable === undefined;

  const warnings: string[] = [];
  if (setsPort && runsFpm)
    warnings.push(
      `The image has php-fpm, whose port ${fpmPort} does not speak HTTP. Add a web server, or begin with an image such as php:apache. Then EXPOSE its port, and run "musterctl new --update".`,
    );
  else if (setsPort)
    warnings.push(`No EXPOSE names an HTTP port, so the program gets PORT=${port}.`);
  if (new Set(ports).size > 1)
    warnings.push(`EXPOSE names the ports ${ports.join(', ')}. Only ${port} gets requests.`);
  return { port, setsPort, warnings };
}

function emptyStage(): Stage {
  return { name: '', variables: new Map(), ports: [], volumes: [] };
}

function stagesOf(text: string): Stage[] {
  const globals = emptyStage();
  const stages: Stage[] = [];
  let stage = globals;

  for (const { keyword, rest } of parseDockerfile(text)) {
    const { variables } = keyword === 'FROM' ? globals : stage;
    const words = argumentsOf(rest).map((word) => expandVariables(word, variables));
    const [first = ''] = words;
    switch (keyword) {
      case 'FROM': {
        const parent = stages.findLast(({ name }) => name === first.toLowerCase());
        const base = parent ?? { ...emptyStage(), runsFpm: /fpm(?!-nginx|-apache)/.test(first) };
        stage = { ...structuredClone(base), name: words[2]?.toLowerCase() ?? '' };
        stages.push(stage);
        break;
      }
      case 'ARG':
      case 'ENV':
        for (const [name, value = globals.variables.get(name)] of assignmentsOf(words))
          if (value !== undefined) stage.variables.set(name, value);
        break;
      case 'EXPOSE':
        stage.ports.push(...words.flatMap((word) => portOf(word) ?? []));
        break;
      case 'VOLUME':
        stage.volumes.push(...words);
        break;
      case 'WORKDIR':
        stage.workdir = workdirAfter(stage.workdir, rest, stage.variables);
        break;
      case 'CMD':
        if (/\bartisan\W+(?:serve|octane)/.test(rest)) stage.runsFpm = false;
        else stage.runsFpm ||= /php-fpm/.test(rest);
        break;
    }
  }
  return stages;
}

/** Returns undefined if the folder depends on a variable or the folder of an image in `FROM`. */
function workdirAfter(
  current: string | undefined,
  written: string,
  variables: ReadonlyMap<string, string>,
): string | undefined {
  const path = expandVariables(argumentsOf(written).join(' '), variables, '?');
  const joined = posix.join(path.startsWith('/') ? '/' : (current ?? '?'), path);
  return /^\/[\w./-]*$/.test(joined) ? joined : undefined;
}

function assignmentsOf(words: readonly string[]): [name: string, value: string | undefined][] {
  const [first = '', second] = words;
  // The older form is `ENV NAME VALUE`.
  if (!first.includes('=')) return [[first, second]];
  return words.map((word) => [word.replace(/=.*/, ''), /=(.*)/.exec(word)?.[1]]);
}

function expandVariables(
  word: string,
  variables: ReadonlyMap<string, string>,
  unknown = '',
): string {
  return word.replace(
    /\$(?:(\w+)|\{(\w+)(?::?-([^}]*))?\})/g,
    (_, plain?: string, braced?: string, fallback?: string) =>
      variables.get(plain ?? braced ?? '') || (fallback ?? unknown),
  );
}

function portOf(word: string): number | undefined {
  const port = Number(/^(\d+)(?:\/tcp)?$/i.exec(word)?.[1]);
  return port > 0 && port < 65_536 ? port : undefined;
}

/** Turns a shell command into a value of `Exec=`. A plain one also runs in an image without `sh`. */
export function containerCommand(command: string): string {
  const words = command.split(' ');
  const isPlain = words.every((word) => quoteWord(word) === word);
  const needsShell = /=|^(?:exec|cd|\.)$/.test(words[0] ?? '');
  return isPlain && !needsShell ? command : `sh -c ${quoteWord(command)}`;
}
