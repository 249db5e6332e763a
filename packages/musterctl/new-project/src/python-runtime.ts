import { existsSync } from 'node:fs';
import { execLine, readIfPresent } from './application-files.ts';
import type { Application, Choices, StartCommand } from './application-files.ts';
import { readPythonPackages } from './python-requirements.ts';
import { programsOf } from './start-command.ts';

const pythonOfDebian13 = '3.13';
const servers = ['gunicorn', 'uvicorn', 'hypercorn', 'daphne', 'granian'];
const lockFiles: Readonly<Record<string, readonly string[]>> = {
  'pyproject.toml': ['uv.lock', 'poetry.lock'],
  Pipfile: ['Pipfile.lock'],
};

/**
 * Reads what the templates `python` and `django` have in common.
 * @param modules - the arguments `MODULE=PACKAGE` of build-python.sh
 */
export function readPythonRuntime(
  { build }: Choices,
  start: StartCommand | undefined,
  modules: readonly string[],
): Application {
  const file = readPythonPackages()?.file;
  const words = start?.command.split(/[\s;&]+/) ?? [];
  const used = servers.filter((name) => words.includes(name)).map((name) => `${name}=${name}`);
  const warnings = start ? addressWarnings(start) : [];
  const notes: string[] = [];

  if (build && file === undefined)
    warnings.push(
      'The build needs a requirements.txt, or dependencies in pyproject.toml. Write one with "pip freeze".',
    );
  const locks = lockFiles[file ?? ''];
  if (build && locks !== undefined) {
    const lock = locks.find((path) => existsSync(path));
    notes.push(
      lock === undefined
        ? `There is no ${locks.join(' or ')}, so the versions of the packages are not locked.`
        : `The packages get the versions of ${lock}.`,
    );
  }
  const wanted = /^\d+\.\d+/m.exec(readIfPresent('.python-version') ?? '')?.[0];
  if (wanted !== undefined && wanted !== pythonOfDebian13)
    warnings.push(
      `.python-version asks for Python ${wanted}, but the machines use their own, which is ${pythonOfDebian13} on Debian 13. Test with that version, or use a Dockerfile.`,
    );

  return {
    values: {
      requirements: file ?? 'requirements.txt',
      modules: [...new Set([...used, ...modules])].map((each) => ` ${each}`).join(''),
    },
    parts: build ? ['python-build'] : [],
    packages: build ? ['python3-venv'] : [],
    toExecLine: (command) => execLine(withMachineFamily(forUnit(command, build))),
    notes,
    warnings,
  };
}

/** Matches a step of a command that runs a known server, up to the server's arguments. */
const serverStep = new RegExp(
  String.raw`(?<=^|[;&|])(\s*(?:(?:exec|env|python3? -m|ddtrace-run|newrelic-admin run-program|\w+=\S*)\s+)*(?:\S*/)?(${servers.join('|')}))( [^;&|]*)`,
  'g',
);

/** Lets a server that would listen on 0.0.0.0 listen on :: where the machine's address is IPv6. */
function withMachineFamily(command: string): string {
  const host = '${MUSTER_LISTEN_HOST:-0.0.0.0}';
  return command.replace(serverStep, (_, program: string, server: string, words: string) => {
    // gunicorn and hypercorn also take an address of IPv4 in brackets.
    const changed = words
      .replace(/(?<=\s(?:-b|--bind)[ =]?"?)(?:0\.0\.0\.0)?(?=:\$)/g, () => `[${host}]`)
      .replace(/(?<=\s(?:-b|--host)[ =]"?)0\.0\.0\.0(?=[\s"]|$)/g, () => host);
    const hasAddress =
      server !== 'gunicorn' ||
      /\s(?:-b|--bind|-c|--config)|GUNICORN_CMD_ARGS/.test(program + words) ||
      /^bind\b/m.test(readIfPresent('gunicorn.conf.py') ?? '');
    return hasAddress ? program + changed : `${program} --bind [${host}]:$PORT${words}`;
  });
}

function forUnit(command: string, build: boolean): string {
  // The units have the environment in their PATH, and none of these programs.
  const bare = command.replace(/\b(?:uv|poetry|pipenv)\s+run\s+(?![-\s])/g, '');
  if (build) return bare;
  // The programs of an environment that was created elsewhere name an interpreter that is missing.
  return bare
    .replace(/(?<=^|[;&] *)python(?= )/g, 'python3')
    .replace(/(?<=^|[;&] *)(?:gunicorn|uvicorn|flask)(?= )/g, 'python3 -m $&');
}

/** Warns of a server that the proxy and the health check could not reach. */
function addressWarnings({ command, origin }: StartCommand): string[] {
  const step = programsOf(command.replace(/\bpipenv\s+run\s+/g, '')).at(-1) ?? '';
  const script = /^python[\d.]* (?:-\w )*(\S+\.py)\b/.exec(step)?.[1];
  const text = `${step}\n${(script && readIfPresent(script)) ?? ''}`;
  const hasAddress = /\s(?:-b|--bind)\b/.test(step);
  // Without an address, gunicorn takes $PORT on all addresses.
  if (step.startsWith('gunicorn') && !hasAddress) return [];
  const isLocalByDefault = /^(?:uvicorn|hypercorn|daphne|granian)\b|\b(?:app|uvicorn)\.run\(/m;

  const faults: string[] = [];
  if (
    /(?:-b|--bind|--host|--listen)[ =]['"]?(?:127\.0\.0\.1|localhost)/.test(step) ||
    (isLocalByDefault.test(text) && !/0\.0\.0\.0|::|HOST\b/.test(text))
  )
    faults.push('only on 127.0.0.1');
  const namesPort = /--port[ =]\d|:\d{2,5}\b|^fastapi\s+run/.test(step);
  if ((namesPort || isLocalByDefault.test(text)) && !/\bPORT\b/.test(text))
    faults.push('on a fixed port');
  if (faults.length === 0) return [];
  return [
    `"${command}" of ${origin} listens ${faults.join(' and ')}, so the health check will fail. Let it listen on 0.0.0.0 and $PORT, or pass another command with --start.`,
  ];
}
