import { quoteWord } from '@muster/project-files';

/** Programs that read `$PORT` get this one, if their Dockerfile names none. */
const defaultPort = 8080;

/** The facts about a Dockerfile that the template for containers needs. */
interface DockerfileFacts {
  readonly port: number;
  /** Whether the port is only a guess, which the program gets as `$PORT`. */
  readonly setsPort: boolean;
  readonly warnings: readonly string[];
}

/** The settings of a build stage, including those that it inherits from an earlier one. */
interface Stage {
  readonly variables: Map<string, string>;
  readonly ports: number[];
  readonly volumes: string[];
}

/** Reads the last stage of a Dockerfile. It cannot know what an image in `FROM` exposes. */
export function readDockerfile(text: string): DockerfileFacts {
  const { variables, ports, volumes } = lastStageOf(text);
  const ofVariable = portOf(variables.get('PORT') ?? '');
  // An image that exposes HTTPS or a debugger too usually has its HTTP port before these.
  const named = ports.find((each) => each === ofVariable) ?? ports.find((each) => each !== 443);
  const port = named ?? ofVariable ?? defaultPort;
  const setsPort = named === undefined && ofVariable === undefined;

  const warnings: string[] = [];
  if (setsPort) warnings.push(`No EXPOSE names an HTTP port, so the program gets PORT=${port}.`);
  if (new Set(ports).size > 1)
    warnings.push(`EXPOSE names the ports ${ports.join(', ')}. Only ${port} gets requests.`);
  if (volumes.length > 0)
    warnings.push(
      `Each stop deletes the data in the VOLUME ${volumes.join(' ')}. Keep them in a database, or use a single unit with Volume= and Sticky=yes.`,
    );
  return { port, setsPort, warnings };
}

function lastStageOf(text: string): Stage {
  const globals: Stage = { variables: new Map(), ports: [], volumes: [] };
  const stages = new Map<string, Stage>();
  let stage = globals;

  for (const [keyword = '', ...written] of instructionsOf(text)) {
    const words = written.map((word) => expandVariables(word, stage.variables));
    switch (keyword.toUpperCase()) {
      case 'FROM': {
        const [base = '', , name = ''] = written.filter((word) => !word.startsWith('--'));
        const parent = stages.get(expandVariables(base, globals.variables).toLowerCase());
        stage = structuredClone(parent ?? { variables: new Map(), ports: [], volumes: [] });
        stages.set(name.toLowerCase(), stage);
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
        stage.volumes.push(...(words.join(' ').match(/[^\s,[\]]+/g) ?? []));
        break;
    }
  }
  return stage;
}

/** Returns the words of each instruction, without comments, here-documents and quotes. */
function instructionsOf(text: string): string[][] {
  return text
    .replace(/^\uFEFF|\r/g, '')
    .replace(/^[ \t]*#.*\n?/gm, '')
    .replace(/<<-?["']?(\w+)["']?.*\n(?:.*\n)*?\t*\1$/gm, '')
    .replace(/\\[ \t]*\n+/g, '')
    .split('\n')
    .map((line) => line.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [])
    .map((words) => words.map((word) => word.replace(/["']/g, '')));
}

function assignmentsOf(words: readonly string[]): [name: string, value: string | undefined][] {
  const [first = '', second] = words;
  // The older form is `ENV NAME VALUE`.
  if (!first.includes('=')) return [[first, second]];
  return words.map((word) => [word.replace(/=.*/, ''), /=(.*)/.exec(word)?.[1]]);
}

function expandVariables(word: string, variables: ReadonlyMap<string, string>): string {
  return word.replace(
    /\$(?:(\w+)|\{(\w+)(?::?-([^}]*))?\})/g,
    (_, plain?: string, braced?: string, fallback?: string) =>
      variables.get(plain ?? braced ?? '') || (fallback ?? ''),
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
