import type { Origin, Revision } from '../model/unit.ts';
import type { KeptUnitInfo, UnitState } from '../model/unit-state.ts';
import { optionValues, tryParseUnitFile, serializeUnitFile } from '../unit-file/parser.ts';

/**
 * The permission for one machine to stop keeping a unit, stored under `release/<machine>/<unit>`.
 * The agent then carries out its assignment, or stops the unit if there is none. The leader removes
 * the record when the unit is no longer kept there.
 */
export interface KeptCopyRelease {
  readonly unit: string;
  readonly machine: string;
  readonly origin: Origin;
  /** A record no newer than `KeptUnitInfo.acceptedAt` comes from the backup, and is ignored. */
  readonly modRevision: Revision;
}

export type KeptReleaseWrite = Omit<KeptCopyRelease, 'modRevision'>;

/** The state of a copy that its machine keeps from before a restore. */
export type KeptCopy = UnitState & { readonly kept: KeptUnitInfo };

/** The unit file of a unit that this machine keeps from before a restore. */
export interface KeptUnitFile {
  readonly hash: string;
  /** The normalised text, as it was stored in etcd. */
  readonly text: string;
}

/** Saves the files of kept units on disk, because the restored etcd may lack them. */
export interface KeptUnitFileStore {
  /** Returns the files by unit. An entry outlives its unit, as it may be the text's only copy. */
  load(): Promise<ReadonlyMap<string, KeptUnitFile>>;
  /** Replaces all entries atomically. */
  save(files: ReadonlyMap<string, KeptUnitFile>): Promise<void>;
}

const reserving =
  /^(?:Memory|CPU|Disk|Tasks|Allowed|Ports|Listen|PublishPort|SocketProtocol|Sticky)/;
/** These options are part of the excerpt only if the file has `Route=` or `Proxy=`. */
const routing = /^(?:Proxy|Certificates|Global|Pod)$/;
/** The excerpt is limited because states are written in batches, in one etcd transaction each. */
const maxExcerptLength = 2_000;
/** This is enough for as many routes as a unit can have, each with the longest host and path. */
const maxLengthWithRoutes = 45_000;

/** Extracts from a unit file the options that a kept unit reports as `KeptUnitInfo.excerpt`. */
export function keptUnitFileExcerpt(text: string): string | undefined {
  const file = tryParseUnitFile(text) ?? { options: [] };
  const routes = optionValues(file, 'X-Fleet', 'Route');
  const isRouted = routes.length > 0 || optionValues(file, 'X-Fleet', 'Proxy').length > 0;
  const options = file.options.filter(
    ({ name }) => reserving.test(name) || name === 'Confined' || (isRouted && routing.test(name)),
  );
  const excerpt = serializeUnitFile({ options });
  if (excerpt === '' || excerpt.length > maxExcerptLength) return undefined;
  if (routes.length === 0) return excerpt;
  const lines = routes.map((value) => ({ section: 'X-Fleet', name: 'Route', value }));
  // The routes never come without their settings, which may restrict access.
  const settings = file.options.filter(({ name }) => /^Route./.test(name));
  const withRoutes = serializeUnitFile({ options: [...options, ...lines, ...settings] });
  // An older version stored any number of routes. If too many, keep at least the reservations.
  return withRoutes.length > maxLengthWithRoutes ? excerpt : withRoutes;
}
