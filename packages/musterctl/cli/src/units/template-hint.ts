import path from 'node:path';
import { parseUnitName } from '@muster/core/unit-file/unit-name';

/**
 * Returns the shortest command-line argument for an instance of a template.
 * @param file - a unit's name, or the path of the template's file
 * @param instance - the name of the instance; '' for the template itself
 */
export function shortInstanceArgument(file: string, instance: string): string {
  const { prefix, type } = parseUnitName(path.basename(file));
  const suffix = type === 'service' ? '' : `.${type}`;
  return path.join(path.dirname(file), `${prefix}@${instance}${suffix}`);
}

/** Explains to the user that a verb needs an instance, not the template. */
export function instanceNeededHint(command: string, file: string): string {
  const name = path.basename(file);
  return `${name} is a template; for an instance of it, type: ${command} ${shortInstanceArgument(file, '1')}`;
}

/** Names the pattern for a verb that does not take a template, because it changes each instance. */
export function allInstancesHint(verb: string, template: string): string {
  const command = verb === 'restart' ? 'restart --rolling' : verb;
  return `${template} is a template. For all its instances, type: musterctl ${command} '${shortInstanceArgument(template, '*')}'`;
}
