import type { ApiClient } from '@muster/client/client';
import { closestWordWithin } from '@muster/core/text/suggestions';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import { resolveGroupNames } from './group-names.ts';
import { allInstancesHint, shortInstanceArgument } from './template-hint.ts';

/**
 * Says what to type instead of a project or template, for a verb that changes single units.
 * @param missing - the full names of units that do not exist
 * @returns the hints by these names
 */
export async function groupNameHints(
  client: ApiClient,
  missing: readonly string[],
  verb: string,
): Promise<ReadonlyMap<string, string>> {
  const words = missing.flatMap((name) => /^([\w-]+)\.service$/.exec(name)?.[1] ?? []);
  const hints = new Map<string, string>();
  for (const [i, { kind, name }] of (await resolveGroupNames(client, words)).entries()) {
    if (kind === 'unit') continue;
    const hint =
      kind === 'template' ? allInstancesHint(verb, name) : await projectHint(client, name, verb);
    hints.set(`${words[i]}.service`, hint);
  }
  return hints;
}

async function projectHint(client: ApiClient, project: string, verb: string): Promise<string> {
  const fact = `${project} is a project.`;
  if (verb === 'destroy')
    return `${fact} To destroy it, type: musterctl destroy --project ${project}`;
  const services = verb === 'restart' ? await servicesOf(client, project) : [];
  return services.length === 0
    ? `${fact} To see its units, type: musterctl status ${project}`
    : `${fact} To restart its services, type: musterctl restart --rolling ${services.join(' ')}`;
}

/** Returns arguments for the launched services. Jobs are left out, because a restart runs them. */
async function servicesOf(client: ApiClient, project: string): Promise<string[]> {
  const launched = (await client.units())
    .filter((unit) => unit.project === project && unit.desiredState === 'launched')
    .map(({ name }) => name)
    .filter((name) => name.endsWith('.service'));
  const oneOfEach = new Map(launched.map((name) => [templateOrName(name), name]));
  const services: string[] = [];
  for (const [group, name] of oneOfEach) {
    const file = (await client.unit(name))?.file ?? null;
    if (file === null || unitFactsOf(name, file).isOneshot) continue;
    services.push(group === name ? name : `'${shortInstanceArgument(group, '*')}'`);
  }
  return services;
}

/** Returns the project, template or unit whose name is close to an unknown word, or null. */
export async function similarName(client: ApiClient, word: string): Promise<string | null> {
  const names = (await client.units()).flatMap(({ name, project }) => {
    const { prefix, stem } = parseUnitName(name);
    return [project ?? [], name.endsWith('.service') ? [prefix, stem] : [], name].flat();
  });
  const near = closestWordWithin(word, names, Math.min(2, Math.floor(word.length / 2)));
  return near === word ? null : near;
}
