import { escapeControls } from '@muster/core/text/printable';

/** With `sentences`, the columns of tables keep their ids. */
export type HostNameUse = 'everywhere' | 'sentences';

let hostNames: ReadonlyMap<string, string> = new Map();
let hostNameUse: HostNameUse = 'everywhere';

/** Sets the host names that `machineLabel` shows instead of short ids, for the whole process. */
export function setMachineHostNames(names: ReadonlyMap<string, string>, use: HostNameUse): void {
  hostNames = names;
  hostNameUse = use;
}

export function hostNameOf(id: string): string | undefined {
  return hostNames.get(id);
}

/** Formats a machine for a table of a verb that also prints sentences. */
export function machineCell(id: string): string {
  return hostNameUse === 'everywhere' ? machineLabel(id) : shortId(id);
}

/** Formats a machine as its host name or short id (the whole id if `full`), and its address. */
export function machineLabel(id: string, address: string | null = null, full = false): string {
  const shown = full ? id : (hostNames.get(id) ?? shortId(id));
  return address === null ? shown : `${shown}/${address}`;
}

/** Returns a function that formats machine ids. An absent machine is shown without an address. */
export function machineLabeler(
  machines: readonly { readonly id: string; readonly address: string | null }[],
  full = false,
): (id: string) => string {
  const known = new Map(machines.map(({ id, address }) => [id, machineLabel(id, address, full)]));
  return (id) => known.get(id) ?? machineLabel(id, null, full);
}

/** Replaces the machine ids in a text by labels. */
export function withMachineLabels(text: string, machineOf = machineLabeler([])): string {
  return text.replace(/\b[0-9a-f]{32}\b/g, machineOf);
}

/** Replaces the machine ids in a text by host names, except where scripts may read the whole ids. */
export function withHostNames(text: string): string {
  if (hostNameUse !== 'everywhere') return text;
  return withMachineLabels(text, (id) => hostNames.get(id) ?? id);
}

/** Makes a text from the cluster ready to print: labels its machines and escapes its controls. */
export function labelAndEscape(text: string, machineOf = machineLabeler([])): string {
  return escapeControls(withMachineLabels(text, machineOf));
}

/** Abbreviates a machine id to 8 digits. Unlike `machineLabel`, it never shows a host name. */
export function shortId(id: string): string {
  return `${id.slice(0, 8)}...`;
}

/** Replaces ids of 8 digits by host names, except where the name follows in brackets. */
export function withHostNamesForShortIds(text: string): string {
  return text.replace(/(?<![\w@.=-])[0-9a-f]{8}(?![\w@=-])/g, (short, at: number) => {
    const name = [...hostNames].find(([id]) => id.startsWith(short))?.[1];
    return name === undefined || text.startsWith(` (${name}`, at + short.length) ? short : name;
  });
}

/** Orders machines by the host names that are shown, and otherwise by id. */
export function compareMachines(a: { readonly id: string }, b: { readonly id: string }): number {
  const [first = '', second = ''] = [hostNames.get(a.id), hostNames.get(b.id)];
  return first.localeCompare(second, 'en', { numeric: true }) || (a.id < b.id ? -1 : 1);
}
