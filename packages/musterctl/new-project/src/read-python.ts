import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { checkNote, startNote } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { findPythonFramework } from './find-framework.ts';
import type { FoundFramework } from './find-framework.ts';
import { planLocalData } from './local-data.ts';
import { findCheckPath, findPythonApplication } from './python-application.ts';
import type { PythonApplication } from './python-application.ts';
import { readPythonRuntime } from './python-runtime.ts';
import { readSourceFiles } from './source-files.ts';
import { chooseStartCommand } from './start-command.ts';

/** Reads the values for the template `python`. */
export function readPython(choices: Choices): Application {
  const sources = readSourceFiles('.py');
  const framework = findPythonFramework();
  const applicationClass = framework?.applicationClass;
  const found = applicationClass ? findPythonApplication(applicationClass, sources) : undefined;
  const chosen = chooseStartCommand(
    choices,
    framework && found && withApplication(framework, found),
  );
  if (chosen === undefined && !choices.force && sources.length > 0)
    throw new CommandFailedError(
      `found no ${applicationClass ?? 'Flask or FastAPI'} application, and no "web" in a Procfile: name the server with --start, as in --start 'gunicorn shop:app'. Or go on with --force.`,
    );
  const start = chosen ?? { command: 'gunicorn app:app', origin: 'the stack' };

  const drivers = choices.hasPostgres ? ['psycopg,psycopg2,asyncpg=psycopg2-binary'] : [];
  const runtime = readPythonRuntime(choices, start, drivers);
  const root = found?.root ?? (existsSync('src') ? 'src' : '.');
  const data = planLocalData(choices, sources, {
    ...(applicationClass === 'Flask' && { instanceFolder: posix.join(root, 'instance') }),
    toExecLine: runtime.toExecLine,
  });
  const check = choices.check ?? findCheckPath(sources);

  const notes = [startNote(start), ...runtime.notes, ...data.notes];
  const warnings = [...runtime.warnings, ...data.warnings];
  if (chosen === undefined)
    warnings.push(`Nothing says what to run. Set ExecStart= in the web server's unit.`);
  if (check === undefined) notes.push(checkNote);
  if (sources.some(({ text }) => /(?:environ|getenv).{1,8}SECRET_KEY/.test(text)))
    notes.push(
      `The program reads SECRET_KEY. Set it: musterctl env set ${choices.project} SECRET_KEY`,
    );

  const values = {
    ...runtime.values,
    ...data.values,
    start: runtime.toExecLine(start.command),
    importFolder: root === '.' ? '' : `/${root}`,
    check,
  };
  return { ...runtime, values, notes, warnings };
}

function withApplication(framework: FoundFramework, found: PythonApplication): FoundFramework {
  const object = `${found.module}:${found.name}`;
  const factory = framework.server === 'uvicorn' ? `--factory ${object}` : `'${object}()'`;
  const start = (framework.start ?? '').replace(
    '{application}',
    found.isFactory ? factory : object,
  );
  return { ...framework, start };
}
