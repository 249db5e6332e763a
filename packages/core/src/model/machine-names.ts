/**
 * Returns the display name of each machine, by id. Machines choose their own host names, so a name
 * is omitted if it is not unique, has unusual characters, or looks like an option or an id. Such a
 * machine is shown by its id.
 * @param machines - the first entry with a host name counts for each id
 */
export function machineDisplayNames(
  machines: Iterable<{ readonly id: string; readonly hostname?: string | null }>,
): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  const counts = new Map<string, number>();
  const ids: string[] = [];
  for (const { id, hostname } of machines) {
    ids.push(id);
    if (hostname == null || names.has(id)) continue;
    names.set(id, hostname);
    counts.set(hostname, (counts.get(hostname) ?? 0) + 1);
  }
  const isLikeId = (name: string): boolean =>
    name.includes('...') || (/^[\da-f]{4,}$/.test(name) && ids.some((id) => id.startsWith(name)));
  const isUsable = (name: string): boolean =>
    counts.get(name) === 1 && /^\w[\w.-]*$/.test(name) && !isLikeId(name);
  return new Map([...names].filter(([, name]) => isUsable(name)));
}
