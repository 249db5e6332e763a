import { posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { checkNote, otherCommands, readIfPresent } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { recordFileName } from './application-inputs.ts';
import { dockerfileCommands, findTopDockerfile } from './find-dockerfile.ts';
import { findContainerFramework } from './find-framework.ts';
import type { FilePattern, Framework } from './frameworks.ts';
import { containerCommand, readDockerfile } from './read-dockerfile.ts';

type Findings = Pick<Application, 'values' | 'notes' | 'warnings'>;

export function readContainer(choices: Choices): Application {
  const dockerfile = choices.dockerfile ?? findTopDockerfile();
  return {
    ...(dockerfile === undefined ? withoutDockerfile() : readImage(dockerfile, choices)),
    parts: [],
    packages: ['podman', 'catatonit'],
    toExecLine: containerCommand,
  };
}

function withoutDockerfile(): Findings {
  const commands = dockerfileCommands();
  const heading =
    'It is not evident which Dockerfile builds the application. To choose one, delete "units", and run one of these with your options:';
  const warnings = commands.length === 0 ? [] : [[heading, ...commands].join('\n  ')];
  return { values: { port: String(readDockerfile('').port) }, notes: [], warnings };
}

function readImage(dockerfile: string, choices: Choices): Findings {
  const text = readIfPresent(dockerfile);
  if (text === null) {
    throw new CommandFailedError(
      `${dockerfile} is gone: restore it, or write its new path under "request" in units/${recordFileName}`,
    );
  }
  const clusterBuilds = choices.dockerfile !== undefined;
  const { port, setsPort, target, workdir, volumes, warnings } = readDockerfile(text, {
    canTarget: clusterBuilds,
  });
  const framework = findContainerFramework();
  const found = framework && readFramework(framework, workdir, choices);

  const mounted = found?.values['sticky'] && found.values['dataPath'];
  const lost = volumes.filter((volume) => volume.replace(/\/$/, '') !== mounted);
  const lossWarning = `Each stop deletes the data in the VOLUME ${lost.join(' ')}. Keep them in a database, or use a single unit with Volume= and Sticky=yes.`;
  const path = dockerfile === findTopDockerfile() ? '..' : `../${dockerfile}:context=..`;
  const source = `${path}${target ? `:target=${target}` : ''}`;
  const targetNote = `The image is the stage ${target}, because the last one is for development.`;
  const values = { dockerfile, clusterBuilds, source, setsPort, port: String(port) };
  return {
    values: { ...values, ...found?.values },
    notes: [...(target ? [targetNote] : []), ...(found?.notes ?? [])],
    warnings: [...warnings, ...(lost.length > 0 ? [lossWarning] : []), ...(found?.warnings ?? [])],
  };
}

function readFramework(
  framework: Framework,
  workdir: string | undefined,
  choices: Choices,
): Findings {
  const { name, file, healthRoute, dataFolder = '.', postgresVariable, hints = [] } = framework;
  const check = healthRoute && matchIn(healthRoute)?.[1]?.replace(/^\/?/, '/');
  const dataPath = workdir && posix.join(workdir, dataFolder);
  const sticky = dataPath !== undefined && !choices.hasPostgres;

  const notes = [`This is ${name}, because there is ${file}.`];
  if (check === undefined && choices.check === undefined) notes.push(checkNote);
  const warnings: string[] = [];
  for (const hint of hints) {
    if ((hint.hasPostgres ?? choices.hasPostgres) !== choices.hasPostgres) continue;
    if (hint.when !== undefined && matchIn(hint.when) === undefined) continue;
    (hint.losesData ? warnings : notes).push(hint.text(choices));
  }

  if (!sticky)
    warnings.push(
      `Each stop deletes what ${name} writes into ${dataPath ?? dataFolder}, such as uploads, unless a Volume= keeps it. Use an object store, or a single unit with Volume= and Sticky=yes.`,
    );
  else if (otherCommands(choices).length > 0)
    warnings.push(
      `A migration, background worker or job cannot reach the web server's ${dataPath}, and loses what it writes there. With SQLite, leave it out, or use --with postgres.`,
    );
  return { values: { check, dataPath, sticky, postgresVariable }, notes, warnings };
}

function matchIn({ file, pattern }: FilePattern): RegExpExecArray | undefined {
  const text = readIfPresent(file);
  return text === null ? undefined : (pattern.exec(text) ?? undefined);
}
