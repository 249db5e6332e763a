import { splitEmbedded, unquote } from '@muster/core/quadlet/stored-text';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';

/** Describes changed `.network` and `.volume` files, which podman reads only to create the object. */
export function unappliedQuadletChanges(before: UnitFile, after: UnitFile): string[] {
  const old = splitEmbedded(before).embedded;
  return [...splitEmbedded(after).embedded].flatMap(([name, file]) => {
    const earlier = old.get(name);
    const kind = /\.(network|volume)$/.exec(name)?.[1];
    if (earlier === undefined || kind === undefined) return [];
    const [was, is] = [podmanObject(name, earlier), podmanObject(name, file)];
    if (was.name !== is.name || was.settings === is.settings) return [];
    const [option, loss] =
      kind === 'volume' ? ['VolumeName=', ', which deletes its data'] : ['NetworkName=', ''];
    return `the change of ${name} has no effect where the ${kind} exists already: give it a new ${option}. Or stop the units that use it, run \`podman ${kind} rm ${is.name}\` on their machines${loss}, and apply with --force`;
  });
}

function podmanObject(fileName: string, { options }: UnitFile) {
  const own = options.filter(({ section, value }) => /^(?:Network|Volume)$/.test(section) && value);
  const given = own.findLast(({ section, name }) => name === `${section}Name`)?.value;
  const name = unquote(given ?? `systemd-${parseUnitName(fileName).stem}`);
  const lines = own.map((option) => `${option.name}=${option.value}`);
  return { name, settings: lines.sort().join('\n') };
}
