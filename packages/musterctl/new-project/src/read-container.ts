import { posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { checkNote, readIfPresent } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { recordFileName } from './application-inputs.ts';
import { dockerfileCommands, findTopDockerfile } from './find-dockerfile.ts';
import { findContainerFramework } from './find-framework.ts';
import type { FilePattern, Framework } from './frameworks.ts';
import { containerCommand, readDockerfile } from './read-dockerfile.ts';

type Findings = Pick<Application, 'values' | 'notes' | 'warnings' | 'losses'>;

/** A `VOLUME` in these places holds nothing that has to outlast a stop. */
const temporaryPath = /^\/(?:tmp|run|var\/(?:cache|log|run|tmp))(?:\/|$)/;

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
  const paths = [...new Set(volumes.map((volume) => posix.resolve('/', volume)))].filter((each) =>
    /^\/[\w./@+-]+$/.test(each),
  );
  const kept = paths.filter((each) => !temporaryPath.test(each));
  const found = framework && readFramework(framework, workdir, choices, kept.length > 0);
  const mounts = {
    sticky: kept.length > 0,
    volumes: namedVolumeLines(kept, found?.values['dataPath'], choices),
    temporaryVolumes: paths
      .flatMap((each) => (kept.includes(each) ? [] : `Volume=${each}`))
      .join('\n'),
    sharesMounts: true,
  };

  const path = dockerfile === findTopDockerfile() ? '..' : `../${dockerfile}:context=..`;
  const source = `${path}${target ? `:target=${target}` : ''}`;
  const targetNote = `The image is the stage ${target}, because the last one is for development.`;
  const values = { dockerfile, clusterBuilds, source, setsPort, port: String(port) };
  return {
    values: { ...values, ...mounts, ...found?.values },
    notes: [...(target ? [targetNote] : []), ...(found?.notes ?? [])],
    warnings,
    losses: found?.losses ?? [],
  };
}

/**
 * A volume is named after its path, so that no edit of the Dockerfile gives it another one's data.
 * @param dataPath - the folder of the framework, which has the volume PROJECT-data
 */
function namedVolumeLines(
  paths: readonly string[],
  dataPath: unknown,
  { project }: Choices,
): string {
  const prefix = dataPath === undefined ? project : `${project}-data`;
  return paths
    .filter((path) => path !== dataPath)
    .map((path) => `Volume=${prefix}-${path.slice(1).replace(/[^\w.-]/g, '_')}:${path}`)
    .join('\n');
}

function readFramework(
  framework: Framework,
  workdir: string | undefined,
  choices: Choices,
  hasVolume: boolean,
): Findings {
  const { name, file, healthRoute, dataFolder = '.', postgresVariable, hints = [] } = framework;
  const check = healthRoute && matchIn(healthRoute)?.[1]?.replace(/^\/?/, '/');
  const dataPath = workdir && posix.join(workdir, dataFolder);
  const sticky = hasVolume || (dataPath !== undefined && !choices.hasPostgres);

  const notes = [`This is ${name}, because there is ${file}.`];
  if (check === undefined && choices.check === undefined) notes.push(checkNote);
  const losses: string[] = [];
  for (const hint of hints) {
    if ((hint.hasPostgres ?? choices.hasPostgres) !== choices.hasPostgres) continue;
    if (hint.when !== undefined && matchIn(hint.when) === undefined) continue;
    (hint.losesData ? losses : notes).push(hint.text(choices));
  }

  if (dataPath === undefined)
    losses.push(
      `Each stop deletes what ${name} writes into ${dataFolder}, such as uploads. Give the Dockerfile a WORKDIR with an absolute path, so that this folder can be mounted.`,
    );
  else if (!sticky)
    notes.push(
      `${dataPath} is read-only, so keep uploads in an object store. With "VOLUME ${dataPath}" in the Dockerfile, "new" writes one web server that keeps them.`,
    );
  const readOnlyMount = !sticky && dataPath && `Tmpfs=${dataPath}:ro`;
  const values = { check, dataPath, sticky, readOnlyMount, postgresVariable };
  return { values, notes, warnings: [], losses };
}

function matchIn({ file, pattern }: FilePattern): RegExpExecArray | undefined {
  const text = readIfPresent(file);
  return text === null ? undefined : (pattern.exec(text) ?? undefined);
}
